// Package fencetest tests package fence on a real PostgreSQL. It is a module of its own, so that
// nobody who uses the client downloads a driver.
//
//	fence_test.go      paused and competing holders, at each isolation level
//	claim_test.go      the statements of docs/recipes.md for work that outlasts a lease
//	postgres_test.go   starts a PostgreSQL for the test
//
// The tests skip without PostgreSQL. They then say how to name its folder.
// In the root of the repository, run:
//
//	go test -C client/fence/fencetest -count=1 -v
package fencetest
