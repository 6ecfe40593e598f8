package job

import "testing"

func TestParseStat(t *testing.T) {
	t.Parallel()
	stat := func(state, threads string) string {
		return "17 (a) (b) c) " + state + " 5 6 7 0 -1 0 0 0 0 0 0 0 0 0 20 0 " + threads + " 0 4711 0 0\n"
	}
	running := procEntry{process: process{pid: 17, group: 6, name: "a) (b) c"}, parent: 5, began: 4711}
	zombie := running
	zombie.ended = true
	for text, want := range map[string]procEntry{
		stat("S", "1"): running,
		stat("Z", "1"): zombie,
		stat("Z", "2"): running, // Only its first thread has ended.
		"":             {},
	} {
		if got, ok := parseStat(text); got != want || ok != (want.pid != 0) {
			t.Errorf("%q is parsed as %+v, %v", text, got, ok)
		}
	}
}
