package join

import (
	"testing"

	"ticketing.internal/raft"
)

func TestWhomABootstrapWaitsFor(t *testing.T) {
	for want, missing := range map[string][]raft.Seat{
		"waiting for the nodes of the bootstrap: seat 3 does not take part yet":   {3},
		"waiting for the nodes of the bootstrap: seats 1, 3 do not take part yet": {1, 3},
	} {
		if got := new(Route).bootstrapWait(missing, false); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestRefoundingIsNotCalledABootstrap(t *testing.T) {
	route := BootstrapRoute(successorCredential(), raft.CredentialID{}, 1)
	const want = "waiting for the nodes of the refounding: seat 3 does not take part yet"
	if got := route.bootstrapWait([]raft.Seat{3}, false); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
