package control

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"strings"
	"testing"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/server/internal/recovery"
)

func TestFailuresToConnectSayWhatToDo(t *testing.T) {
	needsTLS := new(peer.UnprovedRefusal)
	needsTLS.Reason = raft.RefuseTLS
	stranger := &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}
	for cause, want := range map[error]string{
		peer.ErrSecret: "compare TICKETING_CLUSTER_SECRET",
		io.EOF:         "TICKETING_PEER_TLS_* only if the nodes use TLS",
		needsTLS:       "the node uses TLS, and this command does not: set TICKETING_PEER_TLS_CERT",
		stranger:       "unknown authority: a certificate was refused: ",
	} {
		if err := failureOf("n1:5325", cause, false); !strings.Contains(err.Error(), want) {
			t.Errorf("want %q in: %v", want, err)
		}
	}
}

func TestBootstrapSaysHowTheRunningClusterDiffers(t *testing.T) {
	var said string
	b := &recovery.Bootstrap{MaxLeaseMillis: 120_000, Progress: func(line string) { said += line + "\n" }}
	b.Peers = make([]string, 5)
	b.Verdict.Member = &recovery.Report{MaxLeaseMillis: 60_000}
	b.Verdict.Member.Roster.Seats = make([]raft.RosterSeat, 3)
	bootstrapped(b)
	for _, want := range []string{
		"is 60s, not 120s", "`ticketing cluster max-lease --to 120s`", "has 3 seats, not 5",
	} {
		if !strings.Contains(said, want) {
			t.Errorf("want %q in %q", want, said)
		}
	}
}

func TestBootstrapAdvisesNoStartOverWhereALimitCanRise(t *testing.T) {
	for given, want := range map[uint32]string{
		60_000:  "Give this command --max-lease 120s",
		200_000: "`ticketing cluster max-lease --to 200s`",
	} {
		said := otherLimitWarning(120_000, given)
		if !strings.Contains(said, want) || strings.Contains(said, "--start-over") || strings.Contains(said, "%") {
			t.Errorf("want %q in %q", want, said)
		}
	}
}
