// Package comparison lets two nodes find out whether they have the same secrets, and nothing else about them.
//
// A digest would not do, because whoever knows its key could test guesses against it offline. Instead, each side maps
// its secrets to a point of P-256, and the two run a Diffie-Hellman exchange with that point as the base, as SPEKE
// does. They get the same result only if their points are the same. Each point that is sent is a uniformly random
// one, whatever the secrets are. So an eavesdropper learns nothing, and somebody who takes part in an exchange can test
// one guess with it. docs/internals/protocol-peer.md has the format.
package comparison

import (
	"crypto/ecdh"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"slices"
)

// pointSize is the size of a point as it is sent, in bytes: its x coordinate alone.
const pointSize = 32

// ErrMalformed says that a question or an answer has the wrong size, or holds no point of the curve.
var ErrMalformed = errors.New("malformed comparison of secrets")

// Secrets is a set of secrets, ready to be compared. It is immutable and safe for concurrent use.
type Secrets struct {
	base *ecdh.PublicKey
}

// New returns the set of these secrets. Their order and repetitions do not count.
func New[S ~string](secrets []S) *Secrets {
	text := []byte("ticketing v1 comparison of secrets")
	for _, secret := range slices.Compact(slices.Sorted(slices.Values(secrets))) {
		text = binary.BigEndian.AppendUint32(text, uint32(len(secret)))
		text = append(text, secret...)
	}
	// Every second hash is the x coordinate of a point. The number of tries depends on the secrets, so it is done here,
	// once, and not where another side could time it.
	for x := sha256.Sum256(text); ; x = sha256.Sum256(x[:]) {
		if base, err := pointAt(x[:]); err == nil {
			return &Secrets{base}
		}
	}
}

// Ask returns a question for another node, and the function that judges that node's answer.
func (s *Secrets) Ask() (question []byte, isSame func(answer []byte) (bool, error)) {
	factor := newFactor()
	return multiply(factor, s.base), func(answer []byte) (bool, error) {
		if len(answer) != pointSize+sha256.Size {
			return false, ErrMalformed
		}
		theirs, err := pointAt(answer[:pointSize])
		if err != nil {
			return false, err
		}
		want := sha256.Sum256(multiply(factor, theirs))
		return subtle.ConstantTimeCompare(answer[pointSize:], want[:]) == 1, nil
	}
}

// Answer returns the answer to another node's question. The error is ErrMalformed.
func (s *Secrets) Answer(question []byte) ([]byte, error) {
	theirs, err := pointAt(question)
	if err != nil {
		return nil, err
	}
	factor := newFactor()
	shared := sha256.Sum256(multiply(factor, theirs))
	return append(multiply(factor, s.base), shared[:]...), nil
}

// pointAt returns one of the two points with the coordinate x. Their multiples have the same x coordinates too.
func pointAt(x []byte) (*ecdh.PublicKey, error) {
	const compressed, uncompressed = 2, 4 // In SEC 1, a point begins with one of these bytes.
	_, y := elliptic.UnmarshalCompressed(elliptic.P256(), append([]byte{compressed}, x...))
	if y == nil {
		return nil, ErrMalformed
	}
	return ecdh.P256().NewPublicKey(slices.Concat([]byte{uncompressed}, x, y.FillBytes(make([]byte, pointSize))))
}

func newFactor() *ecdh.PrivateKey {
	factor, _ := ecdh.P256().GenerateKey(rand.Reader) // The system's generator never fails.
	return factor
}

// multiply returns the x coordinate of the product.
func multiply(factor *ecdh.PrivateKey, point *ecdh.PublicKey) []byte {
	x, _ := factor.ECDH(point) // It cannot fail: the order of the group is prime, and neither argument is zero.
	return x
}
