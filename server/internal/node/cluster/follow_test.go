package cluster

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/engine"
)

func TestCauseOfAnAbort(t *testing.T) {
	for cause, want := range map[raft.AbortCause]string{
		raft.AbortOperator: "cluster abort", raft.AbortExpired: "in time", raft.AbortSilent: "silent for 60 s", raft.AbortSlow: "10 min", raft.AbortReturn: "seat 2 wants to rejoin", 9: "cause 9",
	} {
		var out bytes.Buffer
		m := &Node{engine: &engine.Engine{Log: slog.New(slog.NewTextHandler(&out, nil))}}
		m.logReplacement(&raft.Control{Kind: raft.ControlAbort, Cause: cause, Seat: 2}, &raft.Outcome{})
		if line := out.String(); !strings.Contains(line, "level=INFO") || !strings.Contains(line, want) {
			t.Errorf("cause %d is logged as %s, want %q", cause, line, want)
		}
	}
}

func TestAttributesOfAnEvent(t *testing.T) {
	if attrs := eventAttrs("leader", &raft.Event{}, "term", 3); len(attrs) != 2 {
		t.Errorf("without a peer and a detail: %v", attrs)
	}
	if attrs := eventAttrs("leader", &raft.Event{Peer: voter(2), Detail: "why"}); len(attrs) != 4 || attrs[0] != "leader" || attrs[2] != "detail" {
		t.Errorf("with both: %v", attrs)
	}
}
