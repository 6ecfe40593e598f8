package engine

import (
	"strings"
	"testing"
)

// A node that has just left its domain may still have the advice of its earlier state, which fits no refusal.
func TestClientsGetOnlyTheAdviceOfAnEmptyNode(t *testing.T) {
	e := &Engine{noDomain: true}
	for why, want := range map[NotReady]string{
		{Code: NotReadyEmpty, Advice: "run bootstrap"}:            "run bootstrap",
		{Code: NotReadyEmpty}:                                     seeStatus,
		{Code: NotReadyJoining, Advice: strings.Repeat("x", 300)}: seeStatus,
	} {
		e.unready.Store(&why)
		if got := e.whyNoCluster(); got != "the node waits for a cluster: "+want {
			t.Errorf("with the code %s, clients are told %q", why.Code, got)
		}
	}
}
