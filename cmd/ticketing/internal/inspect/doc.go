// Package inspect has the commands that read the admin endpoint of a server: status, keys, jobs and events. Other
// commands use its client of that endpoint (admin.go) and its tables.
package inspect
