package conn

import (
	"crypto/tls"
	"net"
	"sync"
)

// sealer is the connection below TLS. After the handshake it keeps the records that TLS writes, and the Conn sends
// them as it sends plain frames. So encrypting never blocks, and a batch of any size takes one system call.
type sealer struct {
	net.Conn
	tls   *tls.Conn // tls is the layer on top of the sealer.
	keeps bool      // The handshake is over.

	mu      sync.Mutex // TLS may also write while it reads, for example to answer a change of keys.
	records []byte     // The Conn has not taken these records yet.
}

// Write sends p during the handshake, and keeps it afterwards.
func (s *sealer) Write(p []byte) (int, error) {
	if !s.keeps {
		return s.Conn.Write(p)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records = append(s.records, p...)
	return len(p), nil
}

// seal returns the records that carry frames. It takes over the memory of frames.
func (s *sealer) seal(frames []byte) ([]byte, error) {
	if _, err := s.tls.Write(frames); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	records := s.records
	s.records = frames[:0]
	return records, nil
}
