package network

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/server/internal/node/ports"
	"ticketing.internal/server/nodestatus"
	"ticketing.internal/wire"
)

func TestLinkCodeGoesByTheTypeOfTheError(t *testing.T) {
	refusal := func(reason raft.Refusal) error {
		return &peer.UnprovedRefusal{Refusal: peer.Refusal{Reason: reason}}
	}
	closed := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	noRoute := &net.OpError{Op: "dial", Err: syscall.EHOSTUNREACH}
	alert := &net.OpError{Op: "remote error", Err: tls.AlertError(45)}
	for _, c := range []struct {
		err       error
		connected bool
		want      nodestatus.LinkCode
	}{
		{nil, true, nodestatus.LinkOK},
		{fmt.Errorf("resolving: %w", &net.DNSError{IsTimeout: true}), false, nodestatus.LinkNoName},
		{context.DeadlineExceeded, false, nodestatus.LinkNoAnswer},
		{noRoute, false, nodestatus.LinkNoAnswer},
		{errors.New("connection refused"), false, nodestatus.LinkNoAnswer},
		{closed, false, nodestatus.LinkRefused},
		{peer.ErrPortClosed, false, nodestatus.LinkRefused},
		{context.DeadlineExceeded, true, nodestatus.LinkStalls},
		{io.EOF, true, nodestatus.LinkStalls},
		{fmt.Errorf("%w: %w", ports.ErrPlaintext, io.EOF), true, nodestatus.LinkTLS},
		{tls.RecordHeaderError{}, true, nodestatus.LinkTLS},
		{refusal(raft.RefuseTLS), true, nodestatus.LinkTLS},
		{&tls.CertificateVerificationError{Err: io.EOF}, true, nodestatus.LinkCertificate},
		{alert, true, nodestatus.LinkCertificate},
		{peer.ErrSecret, true, nodestatus.LinkSecret},
		{refusal(raft.RefuseVersion), true, nodestatus.LinkVersion},
		{peer.ErrVersion, true, nodestatus.LinkVersion},
		{refusal(raft.RefuseSelf), true, nodestatus.LinkOtherNode},
		{wire.PeerMalformed, true, nodestatus.LinkOtherNode},
		{errors.Join(noRoute, closed), false, nodestatus.LinkRefused},
		{errors.Join(closed, context.DeadlineExceeded), true, nodestatus.LinkStalls},
		{errors.Join(noRoute, alert), true, nodestatus.LinkCertificate},
		{errors.Join(closed, peer.ErrSecret, noRoute), true, nodestatus.LinkSecret},
	} {
		if got := LinkCodeOf(c.err, c.connected); got != c.want {
			t.Errorf("%v (connected: %v): got %s, want %s", c.err, c.connected, got, c.want)
		}
	}
}
