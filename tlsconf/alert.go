package tlsconf

import (
	"crypto/tls"
	"errors"
	"net"
	"slices"
)

// IsAlert reports whether err says that the other side ended the TLS session with an alert: it refused our certificate, or the lack of
// one. In TLS 1.3 that comes with the first read. crypto/tls marks such an error by its operation alone.
func IsAlert(err error) bool {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return slices.ContainsFunc(joined.Unwrap(), IsAlert)
	}
	op, ok := err.(*net.OpError)
	return ok && op.Op == "remote error" || err != nil && IsAlert(errors.Unwrap(err))
}

// IsRefusal reports whether err says that a TLS handshake has failed because of a certificate, of either side.
func IsRefusal(err error) bool {
	_, theirs := errors.AsType[*tls.CertificateVerificationError](err)
	return theirs || IsAlert(err)
}
