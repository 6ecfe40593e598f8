package wire

import (
	"encoding/hex"
	"reflect"
	"testing"
)

func TestRequestsOfARaise(t *testing.T) {
	for body, want := range map[string]*ControlRequest{
		"10" + "0001d4c0":              {Kind: ControlMaxLease, WantedMillis: 120_000},
		"11" + "0000ea60" + "0003d090": {Kind: ControlNoteLease, PresentMillis: 60_000, WantedMillis: 250_000},
	} {
		encoded := AppendControlRequest(nil, want)
		got, err := DecodeControlRequest(encoded)
		if hex.EncodeToString(encoded) != body || err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%v is encoded as %x, and read as %+v, %v", want.Kind, encoded, got, err)
		}
		for _, millis := range []uint32{0, MinLeaseMillis - 1, MaxLeaseMillis + 1} {
			want.WantedMillis = millis
			if _, err := DecodeControlRequest(AppendControlRequest(nil, want)); err == nil {
				t.Errorf("%v is read with a lease of %d ms", want.Kind, millis)
			}
		}
	}
	if ControlMaxLease.AllowedIn(PeerRoleJoin) || ControlNoteLease.AllowedIn(PeerRoleControl) {
		t.Error("only a command may raise the limit, and only a node of the domain may ask for a note")
	}
}
