// Package metricstest reads /metrics of a real server with Prometheus's own parser. It is a module
// of its own, so that the server does not depend on that.
//
// The test takes a few locks, and then checks that:
//   - counters and a histogram show them;
//   - each metric has a help text and a known prefix;
//   - no label tells a key or an address.
//
// It needs only Go. In the root of the repository, run:
//
//	go test -C server/admin/metricstest
package metricstest
