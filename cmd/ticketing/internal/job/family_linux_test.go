package job

import (
	"bufio"
	"maps"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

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

// The kernel may give the number of a session that has ended to a daemon.
func TestASessionOfSuIsForgottenWhenItHasEnded(t *testing.T) {
	t.Parallel()
	ended := exec.Command("true")
	ended.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := ended.Run(); err != nil {
		t.Fatal(err)
	}
	orders, pipe, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer orders.Close()
	f, guard := newFamily(), &helper{pipe: pipe, suSessions: make(map[int]bool)}
	f.suSessions[f.session], f.suSessions[ended.Process.Pid] = true, true
	guard.tellSuSessions(f)
	f.forgetEndedSessions()
	guard.tellSuSessions(f)
	pipe.Close()

	ofGuard := newFamily()
	for lines := bufio.NewScanner(orders); lines.Scan(); {
		ofGuard.learnSuSession(lines.Text() + "\n")
	}
	want := map[int]bool{f.session: true}
	if !maps.Equal(f.suSessions, want) || !maps.Equal(ofGuard.suSessions, want) {
		t.Errorf("ticketing knows %v, and the guard %v, want %v", f.suSessions, ofGuard.suSessions, want)
	}
}
