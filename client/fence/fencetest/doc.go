// Package fencetest tests package fence on real databases. It is a module of its own, so that
// nobody who uses the client downloads a driver.
//
//	fence_test.go      paused and competing holders, on each database and at each isolation level
//	example_test.go    the README's first example, with a real lock server
//	example_*_test.go  the other examples that fence. client/examples has those that do not
//	recipes_*_test.go  the tests of those examples, and of the Go on that page
//	frozen_test.go     holders that stop inside their transactions, and must not block the next holder
//	schema_test.go     processes that make the table at once
//	tables_test.go     sessions of PostgreSQL that see different tables of marks
//	driver_test.go     one kind of transaction for database/sql, pgx and the statements of the README
//	server_test.go     starts a database server for a test
//	postgres_test.go, mysql_test.go, sqlite_test.go   each database, and what is special to it
//
// The tests of a database that is not installed skip, and say what to install.
// In the root of the repository, run:
//
//	go test -C client/fence/fencetest -count=1 -tags libsqlite3 -v
package fencetest
