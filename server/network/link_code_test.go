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
	"ticketing.internal/server/node/engine"
	"ticketing.internal/server/node/peer"
	"ticketing.internal/server/node/ports"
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
		want      engine.LinkCode
	}{
		{nil, true, engine.LinkOK},
		{fmt.Errorf("resolving: %w", &net.DNSError{IsTimeout: true}), false, engine.LinkNoName},
		{context.DeadlineExceeded, false, engine.LinkNoAnswer},
		{noRoute, false, engine.LinkNoAnswer},
		{errors.New("connection refused"), false, engine.LinkNoAnswer},
		{closed, false, engine.LinkRefused},
		{peer.ErrPortClosed, false, engine.LinkRefused},
		{context.DeadlineExceeded, true, engine.LinkStalls},
		{io.EOF, true, engine.LinkStalls},
		{fmt.Errorf("%w: %w", ports.ErrPlaintext, io.EOF), true, engine.LinkTLS},
		{tls.RecordHeaderError{}, true, engine.LinkTLS},
		{refusal(raft.RefuseTLS), true, engine.LinkTLS},
		{&tls.CertificateVerificationError{Err: io.EOF}, true, engine.LinkCertificate},
		{alert, true, engine.LinkCertificate},
		{peer.ErrSecret, true, engine.LinkSecret},
		{refusal(raft.RefuseSelf), true, engine.LinkOtherNode},
		{wire.PeerMalformed, true, engine.LinkOtherNode},
		{errors.Join(noRoute, closed), false, engine.LinkRefused},
		{errors.Join(closed, context.DeadlineExceeded), true, engine.LinkStalls},
		{errors.Join(noRoute, alert), true, engine.LinkCertificate},
		{errors.Join(closed, peer.ErrSecret, noRoute), true, engine.LinkSecret},
	} {
		if got := LinkCodeOf(c.err, c.connected); got != c.want {
			t.Errorf("%v (connected: %v): got %s, want %s", c.err, c.connected, got, c.want)
		}
	}
}
