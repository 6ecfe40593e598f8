package lease

import (
	"testing"
	"time"
)

func TestUnreleasedForgetsOnlyWhatIsOver(t *testing.T) {
	var u unreleased
	short := &Grant{Key: "short", Owner: 1, Deadline: time.Second}
	long := &Grant{Key: "long", Owner: 2, Deadline: time.Minute}
	u.add(short)
	u.add(long)
	u.prune(time.Second)
	next := &Grant{Key: "next", Owner: 3, Deadline: time.Hour}
	u.add(next)
	u.remove(short)
	if next.place != short.place || !u.has("next", time.Second) || !u.has("long", time.Second) {
		t.Errorf("after a late release there is %+v", u)
	}
	u.remove(next)
	if !u.any(time.Minute-1) || u.any(time.Minute) {
		t.Errorf("one grant should last until its Deadline: %+v", u)
	}
	u.remove(long)
	u.remove(short)
	if len(u.places) != 0 {
		t.Errorf("after all releases there is %+v", u)
	}
}
