package config

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
)

// Compat is the second client port, for the clients that were published for the original server.
type Compat struct {
	Fingerprint string // TICKETING_COMPAT_FINGERPRINT: 64 hex digits; empty: the SHA-256 of the domain
}

func checkFingerprint(text string) error {
	if b, err := hex.DecodeString(text); err != nil || len(b) != sha256.Size {
		return errors.New("use 64 hex digits")
	}
	return nil
}
