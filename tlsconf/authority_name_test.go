package tlsconf

import (
	"strings"
	"testing"
)

func TestDNSNames(t *testing.T) {
	longest := strings.Repeat("a", 63)
	for name, want := range map[string]bool{
		"node1": true, "_Locks.a-b.example": true, "*.example": true, longest + ".example": true,
		"": false, "*": false, "*.": false, "a.*.b": false, "a..b": false, "a.": false, "a b": false, "a:1": false,
		"aéb": false, "a\n": false, longest + "a": false,
	} {
		if got := isDNSName(name); got != want {
			t.Errorf("isDNSName(%q) = %v", name, got)
		}
	}
}
