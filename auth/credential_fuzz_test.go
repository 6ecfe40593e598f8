package auth

import (
	"errors"
	"strings"
	"testing"
)

// FuzzCredentials reads its input as the text of a credential, and as a payload with a correct MAC, which no mutation
// of a text would reach. A credential has only one text, and an error never shows that text or the secret.
func FuzzCredentials(f *testing.F) {
	s, other := newSecrets(f, clusterA), newSecrets(f, clusterB)
	successor, handedOver := sampleBootstrap(), sampleBootstrap()
	successor.Generation, successor.Homes, successor.Marked, successor.VacantSeats = 7, make([][16]byte, 3), true, 2
	handedOver.MaxLeaseMillis, handedOver.HandOver = 30_000, &CredentialHandOver{Incarnations: make([][16]byte, 3)}
	for _, c := range []minter{sampleBootstrap(), successor, handedOver, sampleJoin()} {
		text, err := c.Mint(s)
		if err != nil {
			f.Fatal(err)
		}
		payload, _ := decodeStrict(strings.Split(text, ".")[1])
		f.Add([]byte(text))
		f.Add(payload)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		bootstrap := s.seal(BootstrapPrefix, bootstrapCredentialKey, data)
		for _, text := range []string{string(data), bootstrap, s.seal(JoinPrefix, joinCredentialKey, data)} {
			checkCredential(t, ParseBootstrap, s, other, text)
			checkCredential(t, ParseJoin, s, other, text)
		}
	})
}

type minter interface {
	Mint(*ClusterSecrets) (string, error)
}

func checkCredential[C minter](t *testing.T, parse func(*ClusterSecrets, string) (C, CredentialID, error),
	s, other *ClusterSecrets, text string) {
	c, _, err := parse(s, text)
	if err != nil {
		if !errors.Is(err, ErrCredentialForm) && !errors.Is(err, ErrCredentialSecret) {
			t.Fatalf("%q: an error of an unknown kind: %v", text, err)
		}
		// A shorter text, or one with blanks, may be a part of the message by chance.
		for _, part := range append(strings.Split(text, "."), clusterA) {
			if len(part) >= 16 && !strings.Contains(part, " ") && strings.Contains(err.Error(), part) {
				t.Fatalf("the error shows %q: %v", part, err)
			}
		}
		return
	}
	if again, err := c.Mint(s); err != nil || again != text {
		t.Fatalf("%q is minted again as %q, %v", text, again, err)
	}
	if _, _, err := parse(other, text); !errors.Is(err, ErrCredentialSecret) {
		t.Fatalf("%q with another secret: %v", text, err)
	}
}
