package rig

import (
	"testing"

	"ticketing.internal/server/servertest/freeport"
)

// FreeAddr returns a loopback address on which nothing listens.
func FreeAddr(t testing.TB) string { return freeport.Addr(t) }
