package inspect

import (
	"io"
	"net/http"
	"testing"
)

func TestStatusNamesTheBusiest(t *testing.T) {
	const clients = `"clients": [{"name": "leaks[7]", "addr": "c:1", "held": 40}]`
	const programs = `"most_connections": [{"name": "\u001b[2J", "host": "a", "connections": 1999},
		{"host": "b", "connections": 3}, {"name": "third", "host": "c", "connections": 2}, {"name": "fourth"}],
		"most_held": [{"name": "leaks", "host": "c", "held": 40}],
		"most_acquires": [{"name": "a loop", "host": "d", "acquires_per_s": 1200000}]`
	const all = `
MOST CONNECTIONS  HOST  CONNECTIONS
"\x1b[2J"         a     1999
-                 b     3
third             c     2

MOST HELD KEYS  HOST  HELD
leaks           c     40

MOST ACQUIRES  HOST  EACH SECOND
"a loop"       d     1200000.0
`
	for name, test := range map[string]struct{ top, want string }{
		"today": {clients + "," + programs, all},
		"idle":  {},
	} {
		answer := func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "{"+test.top+"}") }
		node := nodeReport{from: fakeEndpoint(t, answer)}
		if got := listsText(node.topLists(t.Context()), 0); got != test.want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, test.want)
		}
	}
}
