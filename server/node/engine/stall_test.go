package engine

import (
	"strings"
	"testing"
	"time"

	"ticketing.internal/wire"
)

// Timers are not judged right after a stall: what arrived meanwhile is read first. A release that came in time is in time.
func TestStallHoldsTimersBack(t *testing.T) {
	h := newHost(t)
	a, b := h.session(), h.session()
	a.sends(acquire(1, "k", 0))
	b.sends(acquire(2, "k", time.Second))
	a.replies()
	h.now += int64(5800 * time.Millisecond) // it would have come round after 500 ms
	a.in = release(1, 1, "k")               // it has been waiting in the kernel
	h.turn()
	expect(t, a.replies(), "R1")
	expect(t, b.replies(), "A2")
	if lines := h.logged(); len(lines) != 1 || !strings.Contains(lines[0], "did not run") || !strings.Contains(lines[0], "for=5.3s") {
		t.Errorf("the log says %s", lines)
	}
	if lost := time.Duration(h.late.lastMinute()); lost != 5300*time.Millisecond {
		t.Errorf("%v are lost", lost)
	}
}

// Nor are they while something is ready to be read, however many connections come before it.
func TestReleaseBehindManyOthersIsInTime(t *testing.T) {
	h := newHost(t)
	var clients []*client
	for range 2*turnConnections + 1 {
		clients = append(clients, h.session())
	}
	last := clients[len(clients)-1]
	last.sends(wire.AppendRequest(nil, &wire.Request{Op: wire.OpAcquire, Owner: 1, Key: []byte("k"), Lease: wire.MinLeaseMillis}))
	expect(t, last.replies(), "A1")
	h.pass(wire.MinLeaseMillis*time.Millisecond - time.Millisecond)
	for _, c := range clients {
		c.in = ping(2)
	}
	last.in = release(1, 1, "k")
	h.now += int64(10 * time.Millisecond)
	h.turn()
	expect(t, last.replies(), "R1")
}

// They are held back until what had arrived is read, and not for as long as something arrives.
func TestStallIsOverAlsoUnderLoad(t *testing.T) {
	l := &Loop{Engine: &Engine{}, planned: 1}
	at := StallGap + 2
	l.noticeStall(at, false)
	if !l.stalled || l.Engine.holdTick != at+stallGrace {
		t.Fatalf("a stall is not noticed: %v, hold until %d", l.stalled, l.Engine.holdTick)
	}
	again := func(now int64, idle bool) bool { // it comes round in time from now on
		l.planned = now
		l.noticeStall(now, idle)
		return l.stalled
	}
	if !again(at+stallReadLimit-1, false) {
		t.Error("timers are judged before what had arrived is read")
	}
	if again(at+stallReadLimit, false) {
		t.Error("timers are held back for as long as something arrives")
	}
	l.noticeStall(at+2*stallReadLimit, false)
	if again(at+2*stallReadLimit+1, true) {
		t.Error("timers are held back although nothing is left to read")
	}
}

// A second stop, before the loop has come round after the first, is one too: another loop may have something unread.
func TestTwoStallsInARow(t *testing.T) {
	l := &Loop{Engine: &Engine{}, planned: 1}
	l.noticeStall(StallGap+2, false)
	l.planned = StallGap + 1
	second := 3 * StallGap
	if l.noticeStall(second, true); !l.stalled || l.Engine.holdTick != second+stallGrace {
		t.Errorf("the second stall is not noticed: %v, hold until %d", l.stalled, l.Engine.holdTick)
	}
}

// A client of v0 counts its lease from the reply. A client of v1 counts it from its request, so no reply is too late.
func TestGrantThatWaitedOutAStallIsTakenBackFromV0(t *testing.T) {
	for stall, withheld := range map[time.Duration]bool{900 * time.Millisecond: false, 3 * time.Second: true} {
		h := newHost(t)
		v0, v1 := h.legacy(), h.session()
		v0.in, v1.in, h.stalls = []byte("A\x00\x05\x00\x1eold\n"), acquire(1, "new", 0), stall
		h.turn()
		expect(t, v1.replies(), "A1")
		told, held := len(v0.took()) > 0, h.Manager.Holder([]byte("old")).Token != 0
		if told == withheld || held == withheld || v0.reset != withheld {
			t.Errorf("after %v: the client is told: %v, the key is held: %v, reset: %v", stall, told, held, v0.reset)
		}
		if warned := strings.Contains(h.log.String(), "a grant is more than 1 s old"); warned != withheld {
			t.Errorf("after %v, the log says %q", stall, h.logged())
		}
	}
}
