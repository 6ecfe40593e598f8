package cli

import (
	"strings"
	"testing"
)

func TestAnErrorCannotSteerTheTerminal(t *testing.T) {
	var out strings.Builder
	WriteError(&out, "status", "valid for \x1b[2K\rdone\u009b8m\x9b, not münchen\n\tcheck it")
	const want = `ticketing status: valid for \x1b[2K\x0ddone\x9b8m` + "\ufffd, not münchen\n\tcheck it\n"
	if out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
