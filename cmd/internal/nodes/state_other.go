//go:build !unix

package nodes

import "ticketing.internal/auth"

// KeptSeat returns the seat 0, because no server runs on this system.
func KeptSeat(auth.Environment) (seat int, peer string, err error) { return 0, "", nil }
