package engine

import (
	"strings"
	"testing"

	"ticketing.internal/wire"
)

// A node that has just left its domain may still have the advice of its earlier state.
func TestClientsGetOnlyTheAdviceOfAnEmptyNode(t *testing.T) {
	e := &Engine{noDomain: true}
	for why, want := range map[NotReady]string{
		{Code: NotReadyEmpty, Advice: "run bootstrap"}:          "run bootstrap",
		{Code: NotReadyEmpty}:                                   wire.SeeStatus,
		{Code: NotReadyJoining, Advice: "run refound"}:          wire.SeeStatus,
		{Code: NotReadyEmpty, Advice: strings.Repeat("x", 226)}: wire.SeeStatus, // One byte too long for a reply.
	} {
		e.unready.Store(&why)
		if got := e.whyNoCluster(); got != "the node waits for a cluster: "+want {
			t.Errorf("with the code %s, clients are told %q", why.Code, got)
		}
	}
}
