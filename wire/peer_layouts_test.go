package wire

import (
	"encoding/hex"
	"reflect"
	"strings"
	"testing"
)

func TestControlRequestLayouts(t *testing.T) {
	self := PeerPair{NodeID: 2, Incarnation: [16]byte{0xaa}}
	const member = "00000002" + "aa000000000000000000000000000000"
	for body, want := range map[string]*ControlRequest{
		"0b" + member + "0002746b":     {Kind: ControlBootstrap, Self: self, Credential: "tk"},
		"0c" + member:                  {Kind: ControlRestart, Self: self},
		"0d" + member:                  {Kind: ControlStartOver, Self: self},
		"0e" + member:                  {Kind: ControlNote, Self: self},
		"0f" + "02abcd":                {Kind: ControlCompareSecrets, Question: "\xab\xcd"},
		"10" + "0001d4c0":              {Kind: ControlMaxLease, WantedMillis: 120_000},
		"11" + "0000ea60" + "0003d090": {Kind: ControlNoteLease, PresentMillis: 60_000, WantedMillis: 250_000},
		"12":                           {Kind: ControlGiveWay},
	} {
		encoded := AppendControlRequest(nil, want)
		got, err := DecodeControlRequest(encoded)
		if hex.EncodeToString(encoded) != body || err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%v is encoded as %x, and read as %+v, %v", want.Kind, encoded, got, err)
		}
	}
}

func TestARaiseToAnImpossibleLeaseIsMalformed(t *testing.T) {
	for _, kind := range []ControlKind{ControlMaxLease, ControlNoteLease} {
		for _, millis := range []uint32{0, MinLeaseMillis - 1, MaxLeaseMillis + 1} {
			request := &ControlRequest{Kind: kind, PresentMillis: 60_000, WantedMillis: millis}
			if _, err := DecodeControlRequest(AppendControlRequest(nil, request)); err == nil {
				t.Errorf("%v is read with a lease of %d ms", kind, millis)
			}
		}
	}
}

func TestRequestsOfCommandsAndOfNodesStayApart(t *testing.T) {
	for _, kind := range []ControlKind{ControlBootstrap, ControlRestart, ControlStartOver, ControlMaxLease} {
		if kind.AllowedIn(PeerRoleJoin) {
			t.Errorf("only a command may ask for %v", kind)
		}
	}
	for _, kind := range []ControlKind{ControlNote, ControlNoteLease, ControlGiveWay} {
		if kind.AllowedIn(PeerRoleControl) || !kind.AllowedIn(PeerRoleJoin) {
			t.Errorf("only a node of the domain may ask for %v", kind)
		}
	}
}

func TestOptionalFieldsOfAPeerProof(t *testing.T) {
	start := hex.EncodeToString(AppendPeerProof(nil, &PeerProof{}))
	mac := strings.Repeat("aa", PeerProofSize)
	const zeros = "00000000" + "00000000"
	for end, want := range map[string]PeerProof{
		"00007530" + "00000102": {LongestLeaseMillis: 30_000, AbsentMillis: 258},
		zeros + "01":            {RefoundsByMajority: true},
	} {
		if encoded := AppendPeerProof(nil, &want); hex.EncodeToString(encoded) != start+end {
			t.Errorf("%+v is encoded as %x", want, encoded)
		}
		var got PeerProof
		covered, _, err := DecodePeerProof(fromHex(t, start+end+mac), &got)
		if err != nil || got != want || hex.EncodeToString(covered) != start+end {
			t.Errorf("%s is read as %+v, %v", end, got, err)
		}
	}
	for _, end := range []string{zeros, zeros + "00", zeros + "03"} {
		if _, _, err := DecodePeerProof(fromHex(t, start+end+mac), new(PeerProof)); err == nil {
			t.Errorf("%s is read, though it is never sent", end)
		}
	}
}
