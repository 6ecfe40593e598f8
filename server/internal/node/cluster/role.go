package cluster

import (
	"time"

	"ticketing.internal/lock"
	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/engine"
	"ticketing.internal/server/nodestatus"
	"ticketing.internal/wire"
)

// stepDown ends the manager's term if Raft's has ended, before anything else is done: clients are told where to go, and waiters are sent
// there. What is proposed stays undecided until the log decides it.
func (r *replica) stepDown(now lock.Time, s *raft.State) {
	if !r.state.Serving || s.Serving && s.Term == r.state.Term {
		return
	}
	r.state = *s
	r.state.Serving = false
	r.engine.SetLeadership(r.leadership())
	r.engine.Manager.StepDown(now)
	r.giveUpAt = now.Mono + indeterminateAfter
}

// follow takes over Raft's new state, after everything that is committed is applied: a term is served with nothing undecided from the one
// before.
func (r *replica) follow(now lock.Time, s *raft.State) {
	begins := s.Serving && !r.state.Serving
	r.state = *s
	r.noteLeader(now.Mono)
	r.node.watchLeader(now.Mono)
	r.engine.SetLeadership(r.leadership())
	if begins {
		if _, left := r.engine.Manager.Oldest(); left || r.answered > 0 {
			// The next commits would be taken for the fate of these. Nothing was served yet, and a process that ends comes back with the truth.
			panic("server: a term is to be served while proposals of an earlier one are undecided")
		}
		r.giveUpAt = engine.Never
		r.engine.Manager.Lead(now)
	}
	r.refuse(now)
	r.engine.NoteReadiness(now.Mono)
}

// noteLeader notes at now (mono ns) since when no leader is known.
func (r *replica) noteLeader(now int64) {
	switch {
	case r.state.Role == raft.RoleLeader || !r.state.Leader.IsZero():
		r.leaderlessAt = 0
		if r.state.Term != r.ledTerm {
			r.ledTerm = r.state.Term
			r.leaderChanges++
			r.node.meetLeader(now)
		}
	case r.leaderlessAt == 0:
		r.leaderlessAt = now
	}
}

// leaderless reports whether no leader is known at now (mono ns) for longer than an election takes.
func (r *replica) leaderless(now int64) bool {
	return r.leaderlessAt != 0 && now-r.leaderlessAt >= r.electionPatience
}

// leadership is what clients are told. A leader that does not serve yet is as good as none.
func (r *replica) leadership() engine.Leadership {
	l := engine.Leadership{Serving: r.state.Serving, Term: r.state.Term}
	if !l.Serving && r.state.Role == raft.RoleFollower {
		if info := r.raft.Registry().Member(r.state.Leader); info != nil {
			l.Leader = info.ClientAddr
			l.LeaderSeat = int(info.Seat)
		}
	}
	return l
}

// seatAddr returns where clients reach the voter of a seat, or "" if the seat is vacant or does not exist.
func (m *Node) seatAddr(seat uint16) string {
	voter := m.registry().Voter(raft.Seat(seat))
	if voter == nil {
		return ""
	}
	return voter.ClientAddr
}

// whereElse is what a client is told that asks a node that does not serve.
func (r *replica) whereElse() wire.Busy {
	if r.engine.Leadership.Leader != "" {
		return wire.BusyNotLeader
	}
	return wire.BusyNoLeader
}

// refuse tells the manager what new acquires get for now.
func (r *replica) refuse(now lock.Time) {
	if r.engine.Draining() {
		return // Drain has said it
	}
	code := wire.Busy(0)
	switch {
	case !r.state.Serving:
		code = r.whereElse()
	case now.Mono < r.pauseEnd:
		code = wire.BusyRecovering
	case r.state.HoldBack:
		code = wire.BusyOverloaded
	}
	r.engine.Manager.Refuse(code)
}

// unready says why acquires are refused at now (mono ns).
func (r *replica) unready(now int64) engine.NotReady {
	leads := r.state.Role == raft.RoleLeader
	switch {
	case !r.raft.Registry().Open:
		return engine.NotReady{Code: nodestatus.NotReadyBootstrap, Why: "the new cluster has not formed yet: all of its nodes must run and reach each other"}
	case !leads && r.state.Leader.IsZero() && r.leaderless(now): // before the pause: that ends by itself, but the loss of a majority does not
		return engine.NotReady{Code: nodestatus.NotReadyWithoutMajority, Why: "no cluster leader is known: without a majority of the nodes nothing is granted"}
	case !leads && r.state.Leader.IsZero():
		return engine.NotReady{Code: nodestatus.NotReadyElecting, Why: "no cluster leader is known yet: an election is under way"}
	case now < r.pauseEnd:
		return engine.Recovering("of an earlier cluster", r.pauseEnd-now)
	case leads && !r.state.Serving:
		return engine.NotReady{Code: nodestatus.NotReadyStartingToLead, Why: "this node leads, but does not serve yet"}
	}
	return engine.NotReady{}
}

const (
	// leastElectionPatience bounds from below how long no leader may be known until that is more than an election, in ns.
	leastElectionPatience = int64(2 * time.Second)

	// What a B reply says of the time after which a retry makes sense, in ns, where only experience tells.
	electionLasts = 100 * int64(time.Millisecond) // until a leader may be there, in an election
	outageStep    = int64(time.Second)            // the same where there has been none for longer
)

// IsRecovering implements engine.Authority.
func (m *Node) IsRecovering(now int64) bool { return now < m.replica.pauseEnd }

// RefusedFor implements engine.Authority.
func (m *Node) RefusedFor(now int64, code wire.Busy) int64 {
	switch {
	case code == wire.BusyRecovering:
		return max(m.replica.pauseEnd-now, 1) // the batch that finds the pause over still refuses
	case m.replica.leaderless(now):
		return outageStep
	}
	return electionLasts
}
