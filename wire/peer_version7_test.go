package wire

import (
	"bytes"
	"testing"
)

func TestRequestToGiveWay(t *testing.T) {
	encoded := AppendControlRequest(nil, &ControlRequest{Kind: ControlGiveWay, Seat: 2})
	got, err := DecodeControlRequest(encoded)
	if !bytes.Equal(encoded, []byte{18}) || err != nil || got.Kind != ControlGiveWay {
		t.Errorf("it is encoded as %x, and read as %+v, %v", encoded, got, err)
	}
	if ControlGiveWay.AllowedIn(PeerRoleControl) || !ControlGiveWay.AllowedIn(PeerRoleJoin) {
		t.Error("only a node of the domain may ask")
	}
}
