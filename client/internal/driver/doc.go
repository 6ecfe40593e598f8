// Command driver is the driver of the Go client, through which the shared suite and the judge use its public API.
// docs/internals/client-suite.md describes its lines.
package main
