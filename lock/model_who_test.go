package lock

import (
	"maps"
	"slices"

	"ticketing.internal/wire"
)

// compareHolders has the first open session ask who holds one of the keys, which take turns.
func (r *modelRun) compareHolders() {
	m := r.model
	sessions, keys := slices.Sorted(maps.Keys(m.sessions)), slices.Sorted(maps.Keys(m.keys))
	first := slices.IndexFunc(sessions, func(s Session) bool { return m.sessions[s] })
	if first < 0 {
		return
	}
	r.questions++
	keys = append(keys, modelKeys[0])
	s, key := sessions[first], keys[r.questions%len(keys)]
	q := &wire.Request{Op: wire.OpWho, Owner: 1 << 40, Key: []byte(key)}
	r.m.Who(s, q, false)
	got, want := r.sink.replies[len(r.sink.replies)-1], Reply{Op: wire.OpHolder}
	switch k := m.keys[key]; {
	case m.refusesKey(s, q):
		want = Reply{Op: wire.OpError, Code: uint16(wire.InvalidKey)}
	case m.refusal() != 0:
		want = Reply{Op: wire.OpBusy, Code: uint16(m.refusal())}
	case k != nil && k.holder != nil:
		want.Code, want.Name = 1, m.names[k.holder.session]
	}
	if got.Op != want.Op || got.Code != want.Code || got.Name != want.Name || got.Token != 0 {
		r.t.Fatalf("session %d asks who holds %q, and gets %+v, want %+v", s, key, got, want)
	}
}
