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

func TestSuccessorWithVacantSeats(t *testing.T) {
	s := newSecrets(t, "the secret of these tests")
	for _, test := range []struct {
		marked bool
		vacant uint8
		valid  bool
	}{{true, 0, true}, {true, 0b010, true}, {true, 0b011, false}, {true, 0b1000, false}, {false, 0b010, false}} {
		want := sampleBootstrap()
		want.Generation, want.Homes = 4, [][16]byte{{1}, {2}, {3}}
		want.Marked, want.VacantSeats = test.marked, test.vacant
		text, err := want.Mint(s)
		if !test.valid {
			if !errors.Is(err, ErrCredentialForm) {
				t.Errorf("%+v is minted with the error %v", test, err)
			}
			continue
		}
		got, _, err := ParseBootstrap(s, text)
		if err != nil || !got.Marked || got.Generation != 4 || got.VacantSeats != test.vacant {
			t.Errorf("%+v is read as %+v, %v", test, got, err)
		}
	}
}
