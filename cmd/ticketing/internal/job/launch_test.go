//go:build unix

package job

import (
	"slices"
	"strings"
	"testing"
)

func TestALaunchOrderArrivesWholeOrNotAtAll(t *testing.T) {
	t.Parallel()
	argv := []string{"a b", "", "two\nlines\r\n", `"\%d`, "\xff\xfe", "é\u00a0\u2028`"}
	environ := []string{"A=two\nlines", "B=\xff"}
	text := launchOrder{name: "lock", path: "/a\n/b", argv: argv, environ: environ, ignoresSIGPIPE: true}.encode()
	got, err := readLaunchOrder(strings.NewReader(text))
	if err != nil || got.encode() != text || !slices.Equal(got.argv, argv) || !slices.Equal(got.environ, environ) {
		t.Errorf("got %#v, %v", got, err)
	}
	for length := range len(text) - 1 { // The last byte is only the end of a line.
		if got, err := readLaunchOrder(strings.NewReader(text[:length])); err == nil {
			t.Errorf("%q is read as %#v", text[:length], got)
		}
	}
}
