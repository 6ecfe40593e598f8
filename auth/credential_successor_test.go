package auth

import (
	"errors"
	"slices"
	"testing"
)

func TestBootstrapCredentialWithALimitOrARoster(t *testing.T) {
	s := newSecrets(t, "the secret of these tests")
	limited, successor := sampleBootstrap(), sampleBootstrap()
	limited.MaxLeaseMillis = 30_000
	successor.Generation, successor.Homes = 4, [][16]byte{{1}, {2}, {3}}
	for _, want := range []*BootstrapCredential{limited, successor} {
		text, err := want.Mint(s)
		if err != nil {
			t.Fatal(err)
		}
		got, _, err := ParseBootstrap(s, text)
		if err != nil || got.MaxLeaseMillis != want.MaxLeaseMillis || got.Generation != want.Generation ||
			!slices.Equal(got.Homes, want.Homes) {
			t.Errorf("%+v is read as %+v, %v", want, got, err)
		}
	}
	limited.Homes, successor.Homes = successor.Homes, successor.Homes[:2]
	for _, wrong := range []*BootstrapCredential{limited, successor} {
		if _, err := wrong.Mint(s); !errors.Is(err, ErrCredentialForm) {
			t.Errorf("%+v is minted with the error %v", wrong, err)
		}
	}
}
