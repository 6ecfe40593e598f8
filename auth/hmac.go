package auth

import "crypto/subtle"

// MatchHMAC returns the token that is the key of proof, an HMAC-SHA256 of message, as MatchClient does.
func (t *Tokens) MatchHMAC(proof, message []byte) (token []byte, ok bool) {
	return t.list.match(func(token []byte) int {
		want := mac(token, "", message)
		return subtle.ConstantTimeCompare(proof, want[:])
	})
}
