package server

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"ticketing.internal/wire"
)

// sealer writes the records of a client of TLS 1.3 by hand, for what a *tls.Conn never does: asking for new keys, or stopping in the middle.
type sealer struct {
	*tls.Conn // reads
	t         testing.TB
	secret    []byte
	sent      uint64 // records with this secret
}

const (
	maxPlain        = 16 << 10 // bytes in a record
	recordHandshake = 22
	recordData      = 23
)

// dialSealed connects to ts, and leaves writing to a sealer.
func (ts *testServer) dialSealed(t testing.TB, trust *tls.Config) (*testClient, *sealer) {
	t.Helper()
	var keys bytes.Buffer
	trust = trust.Clone()
	trust.KeyLogWriter = &keys
	over, err := tls.Dial("tcp", ts.Addr().String(), trust)
	if err != nil {
		t.Fatal(err)
	}
	if over.ConnectionState().CipherSuite != tls.TLS_AES_128_GCM_SHA256 {
		t.Skip("needs a processor that has AES, for which TLS 1.3 then chooses AES-128-GCM")
	}
	s := &sealer{Conn: over, t: t}
	for line := range strings.Lines(keys.String()) {
		if f := strings.Fields(line); f[0] == "CLIENT_TRAFFIC_SECRET_0" {
			s.secret, _ = hex.DecodeString(f[2])
		}
	}
	return newTestClient(t, s).bind(over), s
}

// expand derives what RFC 8446, section 7.1, calls label.
func (s *sealer) expand(label string, size int) []byte {
	info := binary.BigEndian.AppendUint16(nil, uint16(size))
	info = append(info, byte(len("tls13 "+label)))
	out, err := hkdf.Expand(sha256.New, s.secret, string(append(append(info, "tls13 "+label...), 0)), size)
	if err != nil {
		s.t.Fatal(err)
	}
	return out
}

// seal returns one record.
func (s *sealer) seal(kind byte, content []byte) []byte {
	block, err := aes.NewCipher(s.expand("key", 16))
	if err != nil {
		s.t.Fatal(err)
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		s.t.Fatal(err)
	}
	nonce := s.expand("iv", gcm.NonceSize())
	binary.BigEndian.PutUint64(nonce[4:], binary.BigEndian.Uint64(nonce[4:])^s.sent)
	s.sent++
	header := binary.BigEndian.AppendUint16([]byte{recordData, 3, 3}, uint16(len(content)+1+gcm.Overhead()))
	return gcm.Seal(bytes.Clone(header), nonce, append(bytes.Clone(content), kind), header)
}

// newKeys returns the record that asks for new keys in both directions, and uses the new one from now on.
func (s *sealer) newKeys() []byte {
	b := s.seal(recordHandshake, []byte{24, 0, 0, 1, 1})
	s.secret, s.sent = s.expand("traffic upd", sha256.Size), 0
	return b
}

// Write sends b as one record.
func (s *sealer) Write(b []byte) (int, error) {
	_, err := s.NetConn().Write(s.seal(recordData, b))
	return len(b), err
}

func (s *sealer) raw(b []byte) {
	s.t.Helper()
	if _, err := s.NetConn().Write(b); err != nil {
		s.t.Fatal(err)
	}
}

func TestTLSWithNewKeys(t *testing.T) {
	t.Parallel()
	ts, trust := startTLS(t, nil)
	c, s := ts.dialSealed(t, trust)
	c.login("", "x")
	for i := range uint64(100) {
		c.send(ping(i))
		s.raw(join(s.newKeys(), s.newKeys(), s.seal(recordData, ping(i+1000))))
		c.expect(wire.OpPong, 0, i)
		c.expect(wire.OpPong, 0, i+1000)
	}
}

// New keys cost the loop time, which others are waiting for: a client that does little else is cut off, also if it sends a byte now and then.
func TestTLSWithNothingButNewKeys(t *testing.T) {
	t.Parallel()
	ts, trust := startTLS(t, nil)
	other := ts.dialTLS(t, trust).login("", "other")
	_, s := ts.dialSealed(t, trust)
	var b []byte
	for i := range 1000 {
		b = append(b, s.newKeys()...)
		if i%10 == 0 {
			b = append(b, s.seal(recordData, []byte{1})...)
		}
	}
	s.raw(b)
	await(t, "the end of the connection", func() bool { return ts.Status().Connections == 1 })
	other.send(ping(1))
	other.expect(wire.OpPong, 0, 1)
}

func TestTLSRecordOfManyFrames(t *testing.T) {
	t.Parallel()
	eachSocket(t, func(t *testing.T, start starter) {
		ts := start(nil, nil)
		if ts.trust != nil {
			ts.trust.DynamicRecordSizingDisabled = true
		}
		c := ts.session(t)
		const frames = 400
		var all []byte
		for i := range uint64(frames) {
			all = append(all, acquire(i+1, fmt.Sprintf("key-%012d", i), 0, 30_000)...)
		}
		if len(all) > maxPlain || len(all) < maxPlain*9/10 {
			t.Fatalf("%d bytes do not fill a record", len(all))
		}
		c.send(all)
		for i := range uint64(frames) {
			c.expect(wire.OpGranted, 0, i+1)
		}
	})
}

// Records arrive in parts, and clients vanish in the middle of one.
func TestTLSRecordCutAtEveryByte(t *testing.T) {
	t.Parallel()
	ts, trust := startTLS(t, nil)
	other := ts.dialTLS(t, trust).login("", "other")
	other.send(acquire(1, "k", 0, 250_000))
	other.expect(wire.OpGranted, 0, 1)
	c, s := ts.dialSealed(t, trust)
	c.login("", "x")
	for cut := 1; ; cut++ {
		record := s.seal(recordData, join(acquire(uint64(cut), "k", 250_000, 30_000), ping(7)))
		if cut == len(record) {
			break
		}
		s.raw(record[:cut])
		other.send(ping(9)) // the loop has had a turn when the answer comes
		other.expect(wire.OpPong, 0, 9)
		s.raw(record[cut:])
		c.expect(wire.OpPong, 0, 7)
	}
	for i := range 40 {
		d, s := ts.dialSealed(t, trust)
		d.login("", "gone")
		d.send(acquire(1, "k", 250_000, 30_000))
		s.raw(s.seal(recordData, ping(1))[:1+i])
		if i%2 == 0 {
			d.reset()
		} else {
			d.tcp().Close()
		}
	}
	c.tcp().Close()
	await(t, "the end of all waiters", func() bool { return ts.Status().Connections == 1 && ts.stats().Waiters == 0 })
}
