package conn

import (
	"bufio"
	"crypto/tls"
	"net"
)

// inboxSize is how many bytes are read at once at most. Any frame and any part of the handshake fits in.
const inboxSize = 32 << 10

// Stream is a socket with the layers above it. It serves for the handshake first, and then New takes it over.
type Stream struct {
	In  *bufio.Reader // In has what the server sends. It belongs to whoever reads.
	TLS *tls.Conn     // It is nil on plaintext.

	raw    net.Conn  // raw is the socket, which the Conn writes to and closes.
	source *lendable // source wraps raw for reading.
	sealer *sealer   // sealer is nil on plaintext.
}

// NewStream returns the Stream of raw. config is nil for plaintext.
func NewStream(raw net.Conn, config *tls.Config) *Stream {
	s := &Stream{raw: raw, source: &lendable{Conn: raw, directRead: newDirectRead(raw)}}
	if config != nil {
		s.sealer = &sealer{Conn: s.source}
		s.TLS = tls.Client(s.sealer, config)
		s.sealer.tls = s.TLS
	}
	s.In = bufio.NewReaderSize(s.top(), inboxSize)
	return s
}

// Write sends a part of the handshake.
func (s *Stream) Write(p []byte) (int, error) { return s.top().Write(p) }

// Close closes the socket. It never blocks, because it sends no alert of TLS.
func (s *Stream) Close() { s.raw.Close() }

func (s *Stream) top() net.Conn {
	if s.TLS != nil {
		return s.TLS
	}
	return s.source
}
