package lock

import (
	"testing"
	"time"

	"ticketing.internal/wire"
)

// run lets so many seconds pass, with a batch in each.
func (f *fixture) run(seconds int) {
	for range seconds {
		f.pass(time.Second)
	}
}

func TestRecallOvertakesItsAcquire(t *testing.T) {
	t.Run("on a single server", func(t *testing.T) {
		f := newFixture(t, roomy)
		a, b := f.open("10.0.0.1:1"), f.open("10.0.0.1:2")
		f.recall(b, 1, k)
		f.want("2 N owner=1 token=" + recallToken)
		f.run(19)
		f.acquire(a, 1, k)
		f.want("1 T owner=1")
		f.acquire(a, 1, "another")
		f.acquire(b, 2, k)
		f.want("1 A owner=1 token=101", "2 A owner=2 token=102")
	})
	t.Run("and the server stands still for a minute", func(t *testing.T) {
		f := newFixture(t, roomy)
		a, b := f.open("10.0.0.1:1"), f.open("10.0.0.1:2")
		f.recall(b, 1, k)
		f.pass(time.Minute)
		f.acquire(a, 1, k)
		f.want("2 N owner=1 token="+recallToken, "1 T owner=1")
	})
	t.Run("while the key is held", func(t *testing.T) {
		f := newFixture(t, roomy)
		a, b := f.open("10.0.0.1:1"), f.open("10.0.0.1:2")
		f.acquire(b, 2, k)
		f.recall(b, 1, k)
		f.acquire(a, 1, k)
		f.release(b, 2, 101, k)
		f.want("2 A owner=2 token=101", "2 N owner=1 token="+recallToken, "1 T owner=1", "2 R owner=2 token=101")
	})
	t.Run("while the recall is undecided", func(t *testing.T) {
		f := newPending(t)
		a, b := f.open("10.0.0.1:1"), f.open("10.0.0.1:2")
		f.recall(b, 1, k)
		f.acquire(a, 1, k)
		f.apply(1)
		f.want("1 T owner=1", "2 N owner=1 token="+recallToken)
	})
	t.Run("and another node leads by then", func(t *testing.T) {
		f := newPending(t)
		a := f.open("10.0.0.1:1")
		f.stepDown()
		f.m.Apply(f.now, &Command{Kind: KindRelease, Key: []byte(k), Owner: 1, Token: wire.RecallToken})
		f.m.Lead(f.now)
		f.acquire(a, 1, k)
		f.want("1 T owner=1")
	})
}

func TestRecallsAreForgotten(t *testing.T) {
	f := newFixture(t, roomy)
	a := f.open("10.0.0.1:1")
	f.recall(a, 1, k)
	f.run(15)
	f.recall(a, 1, k)
	f.run(15)
	if !f.m.recalls.has(1, []byte(k)) {
		t.Error("a repeated recall is forgotten with the first")
	}
	for owner := range uint64(maxRecalls + 10) {
		f.m.recalls.add(100+owner, []byte(k))
	}
	if r := &f.m.recalls; len(r.latest) != maxRecalls || r.has(109, []byte(k)) || !r.has(110, []byte(k)) {
		t.Errorf("%d recalls are remembered; want the newest %d", len(r.latest), maxRecalls)
	}
	f.run(20)
	if r := &f.m.recalls; r.latest != nil || r.order != nil {
		t.Errorf("after 20 s, %d recalls still take memory", len(r.order))
	}
}
