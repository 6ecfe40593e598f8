package comparison

import (
	"bytes"
	"encoding/hex"
	"errors"
	"strings"
	"testing"
)

func TestOnlyTheSameSetIsTheSame(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"", ""}:               true,
		{"old", "old"}:         true,
		{"new old", "old new"}: true,
		{"old old", "old"}:     true,
		{"", "old"}:            false,
		{"new", "old"}:         false,
		{"new old", "new"}:     false,
		{"a bc", "ab c"}:       false,
	} {
		asker, other := New(strings.Fields(pair[0])), New(strings.Fields(pair[1]))
		for range 8 { // Half of all products have the other y coordinate.
			question, isSame := asker.Ask()
			answer, err := other.Answer(question)
			if err != nil {
				t.Fatal(err)
			}
			if same, err := isSame(answer); same != want || err != nil {
				t.Fatalf("%q: the same: %v, %v", pair, same, err)
			}
		}
	}
}

// Nodes of different versions must map secrets to the same point. This one was computed with Python.
func TestThePointOfASet(t *testing.T) {
	const want = "3b8c7dc7e9c242507fdaea8662441342e88f0342733deb08fc43bb718774d07f"
	if got := hex.EncodeToString(New([]string{"old", "new"}).base.Bytes()[1 : 1+pointSize]); got != want {
		t.Errorf("the x coordinate is %s", got)
	}
}

// Anything that two exchanges had in common would be a digest of the secrets.
func TestNoExchangeRepeatsAnother(t *testing.T) {
	s := New([]string{"secret"})
	first, _ := s.Ask()
	second, _ := s.Ask()
	one, _ := s.Answer(first)
	another, _ := s.Answer(first)
	seen := map[string]bool{string(s.base.Bytes()[1 : 1+pointSize]): true}
	parts := [][]byte{first, second, one[:pointSize], one[pointSize:], another[:pointSize], another[pointSize:]}
	for _, part := range parts {
		if seen[string(part)] {
			t.Errorf("%x is sent twice, or is the point of the secrets", part)
		}
		seen[string(part)] = true
	}
}

func TestWhatIsNoPointIsRefused(t *testing.T) {
	s := New([]string{"secret"})
	question, isSame := s.Ask()
	offTheCurve := append(make([]byte, pointSize-1), 1)
	for _, bad := range [][]byte{nil, question[1:], append(question, 0), offTheCurve, bytes.Repeat([]byte{0xff}, 32)} {
		if _, err := s.Answer(bad); !errors.Is(err, ErrMalformed) {
			t.Errorf("the question %x: %v", bad, err)
		}
		if _, err := isSame(append(bytes.Clone(bad), make([]byte, 32)...)); !errors.Is(err, ErrMalformed) {
			t.Errorf("an answer with the point %x: %v", bad, err)
		}
	}
}
