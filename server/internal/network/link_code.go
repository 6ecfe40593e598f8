package network

import (
	"crypto/tls"
	"errors"
	"net"
	"syscall"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/server/internal/node/ports"
	"ticketing.internal/server/nodestatus"
	"ticketing.internal/tlsconf"
	"ticketing.internal/wire"
)

// LinkCodeOf says what an attempt to reach a node has seen, by the type of its error. connected says that a TCP
// connection was made. If err joins the errors of several addresses, the most telling one counts.
//
// A plaintext node hangs up on a TLS handshake. Only the caller knows that the hang-up came at that step, so it must
// wrap such an error in ports.ErrPlaintext.
func LinkCodeOf(err error, connected bool) nodestatus.LinkCode {
	var reason raft.Refusal
	if refusal, ok := errors.AsType[*peer.UnprovedRefusal](err); ok {
		reason = refusal.Reason
	}
	switch {
	case err == nil:
		return nodestatus.LinkOK
	case errors.Is(err, peer.ErrSecret):
		return nodestatus.LinkSecret
	case tlsconf.IsRefusal(err):
		return nodestatus.LinkCertificate
	case reason == raft.RefuseTLS, errors.Is(err, ports.ErrPlaintext), errors.As(err, new(tls.RecordHeaderError)):
		return nodestatus.LinkTLS
	case reason == raft.RefuseVersion, errors.Is(err, peer.ErrVersion):
		return nodestatus.LinkVersion
	case reason == raft.RefuseSelf, errors.As(err, new(wire.PeerFault)):
		return nodestatus.LinkOtherNode
	case connected:
		return nodestatus.LinkStalls
	case errors.Is(err, peer.ErrPortClosed), errors.Is(err, syscall.ECONNREFUSED):
		return nodestatus.LinkRefused
	case errors.As(err, new(*net.DNSError)):
		return nodestatus.LinkNoName
	}
	return nodestatus.LinkNoAnswer
}
