package wire

import (
	"bytes"
	"testing"
)

// A proof of version 2 is that of version 3 without the two numbers at its end.
func TestPeerProofWithPriorLeases(t *testing.T) {
	mac := bytes.Repeat([]byte{0xaa}, PeerProofSize)
	plain := PeerProof{Term: 9, Seat: 2, ClientAddr: "node-1:5225"}
	want := plain
	want.LongestLeaseMillis, want.AbsentMillis = 30_000, 258
	body := append(AppendPeerProof(nil, &plain), 0, 0, 0x75, 0x30, 0, 0, 1, 2)
	if got := AppendPeerProof(nil, &want); !bytes.Equal(got, body) {
		t.Errorf("it is encoded as %x, want %x", got, body)
	}
	var got PeerProof
	covered, _, err := DecodePeerProof(append(body, mac...), &got)
	if err != nil || got != want || !bytes.Equal(covered, body) {
		t.Errorf("it is read as %+v, %v", got, err)
	}
	zeros := append(AppendPeerProof(nil, &plain), make([]byte, 8)...)
	if _, _, err := DecodePeerProof(append(zeros, mac...), &got); err == nil {
		t.Error("two zeros are read, though they are never sent")
	}
}
