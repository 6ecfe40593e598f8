// Package pagetest opens the page of real servers in Chromium. It is a module of its own, so that the server does not depend on what drives
// the browser. The tests run with PAGE=1.
package pagetest
