package join

// A node that is in no domain never starts one. It looks for a leader, and replaces the member in its seat when that
// member has fallen silent. If the seat is at another address, an operator must have prepared the replacement.

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/engine"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/server/internal/node/restart"
	"ticketing.internal/server/nodestatus"
	"ticketing.internal/wire"
)

const (
	// vacantAfter is how long the leader must not have heard the member of a seat before an empty node replaces it.
	vacantAfter = 10 * time.Second
	// vacancyPoll is how often an empty node asks a leader about its seat.
	vacancyPoll = time.Second
	// takingLimit is how long a replacement that an empty node has prepared stands. No other can begin meanwhile.
	takingLimit = 15 * time.Second
	// longestBackOff bounds the pause after a failed attempt, which doubles from vacancyPoll.
	longestBackOff = 30 * time.Second

	// These are the reasons of an empty node that has found no leader.
	stillLooking = "it is looking for a cluster at the other seats"
	noLeaderYet  = "the other seats have a cluster without a leader, and this node takes its seat when there is one"
	notAllAsked  = "it has found no leader, and does not reach all other seats"
	allAreEmpty  = "the other seats answer, and are in no cluster either"

	bootstrapAdvice = "to start a new cluster, run `ticketing cluster bootstrap`; add --after-loss if a cluster has " +
		"ever run here"
)

// vacancy is what an empty node knows of its seat in a cluster that runs.
type vacancy struct {
	unheard      unheardMember // The present leader has never heard this member.
	unheardSince int64         // This node first saw that at this time, in monotonic ns.
	backOff      time.Duration // backOff is the pause after the last failed attempt.
	prepared     uint32        // prepared is the newcomer's NodeID in the last replacement that this node asked for.
	ahead        uint32        // ahead is the newcomer's NodeID in the last replacement that this node waited for.
	aheadSince   int64         // This node first saw that replacement at this time, in monotonic ns.
}

// unheardMember is a member in the term of one leader.
type unheardMember struct {
	incarnation string
	term        uint64
}

// attempt is one attempt to take the seat. Any other answer than a success ends it, because a request that is repeated
// later would rest on an outdated look at the seat.
type attempt struct {
	leader     string                  // leader is the leader's peer address.
	credential string                  // credential belongs to the replacement that the leader has prepared.
	behind     *nodestatus.Replacement // behind was under way when the attempt began. It may be nil.
}

func (m *Machine) startSeeking(Started) {
	m.do(Rerouted{})
	m.becomeSeeking(0)
}

// becomeSeeking begins, after a pause, to ask the other seats until a leader answers.
func (m *Machine) becomeSeeking(pause time.Duration) {
	m.become(Seeking)
	m.ask(&wire.ControlRequest{Kind: wire.ControlStatus}, pause)
}

// noteSearch takes an answer in the search for a leader. Only a refusal of this node is worth a line in the log,
// because it is usual that the other seats are empty too, or do not run yet.
func (m *Machine) noteSearch(addr string, err error) {
	if errors.Is(err, peer.ErrSecret) || errors.As(err, new(*peer.UnprovedRefusal)) {
		m.log(slog.LevelWarn, "another seat refuses this node", "asked", addr, "why", err)
	}
}

// noteFruitlessRound says what a whole round of the search has found in place of a leader.
func (m *Machine) noteFruitlessRound() {
	switch q := m.state.question; {
	case q.sawDomain && q.pause < AskPauseMax: // It may be an election.
		m.noteVacancy(noLeaderYet, "")
	case q.sawDomain:
		m.noteVacancy(noLeaderYet, wire.SeeStatus)
	case !q.missed:
		m.noteVacancy(allAreEmpty, bootstrapAdvice)
	case q.pause > askPauseMin:
		m.noteVacancy(notAllAsked, wire.SeeStatus)
	}
}

// noteVacancy says why this node still waits, and what to do, if anything.
func (m *Machine) noteVacancy(why, advice string) {
	what := "this node is empty"
	if m.Marker != nil {
		what = "this node has no place in a cluster"
	}
	m.waiting = engine.NotReady{Code: nodestatus.NotReadyEmpty, Why: what + ": " + why, Advice: advice}
}

// seekAnswered takes the status of a leader, and asks it to prepare the replacement if the seat is vacant.
func (m *Machine) seekAnswered(e Answered) {
	reply := m.finalAnswer(e)
	if reply == nil {
		return
	}
	status := readStatus(reply)
	switch why := m.whyOccupied(reply); {
	case why != "":
		m.awaitVacancy(why)
	case reply.PeerAddr == m.Route.PeerAddr: // An operator has prepared it, or an earlier process that was killed.
		m.becomeReserving(reply.Leader, reply)
	default:
		m.become(Preparing)
		m.state.attempt = &attempt{leader: reply.Leader, behind: status.Replacement}
		m.askLeader(&wire.ControlRequest{
			Kind: wire.ControlPrepare, Seat: uint8(m.Route.Seat), PeerAddr: m.Route.PeerAddr,
			ValidMillis: uint64(takingLimit.Milliseconds()),
		})
	}
}

// awaitVacancy says why the seat cannot be taken yet, and asks again after a pause.
func (m *Machine) awaitVacancy(why string) {
	before := m.waiting
	if m.noteVacancy("a cluster runs, and "+why, ""); m.waiting != before {
		m.log(slog.LevelInfo, "this node cannot take its seat yet", "why", why)
	}
	m.becomeSeeking(vacancyPoll)
}

// readStatus returns the status in the reply of a leader, or nil if it cannot be read.
func readStatus(reply *wire.ControlReply) *nodestatus.Status {
	status := new(nodestatus.Status)
	if err := json.Unmarshal(reply.Data, status); err != nil || status.Term == nil {
		return nil
	}
	return status
}

// whyOccupied says why this node must not replace the member in its seat, by the status of a leader. It is "" if it
// may.
func (m *Machine) whyOccupied(reply *wire.ControlReply) string {
	status := readStatus(reply)
	if status == nil {
		return "the status of its leader cannot be read"
	}
	seat := int(m.Route.Seat)
	isVoter := func(s nodestatus.Member) bool { return s.Seat == seat && s.Role == "voter" }
	i := slices.IndexFunc(status.Members, isVoter)
	if i < 0 {
		return fmt.Sprintf("that cluster has no seat %d; %s", seat, wire.SeeStatus)
	}
	member := &status.Members[i]
	silence := m.vacancy.silence(m.view.Now.Mono, member, *status.Term)
	switch {
	case member.PeerAddr != m.Route.PeerAddr && m.isInvited(reply, status):
		return "" // The operator has decided, so the old node need not be silent. The change retires it.
	case member.PeerAddr != m.Route.PeerAddr:
		return fmt.Sprintf("its seat %d is at %s, not at %s; %s",
			seat, member.PeerAddr, m.Route.PeerAddr, wire.SeeStatus)
	case silence < vacantAfter:
		return fmt.Sprintf("this node takes seat %d when the old node in that seat has been silent for %v",
			seat, vacantAfter)
	}
	return ""
}

// isInvited reports whether a replacement is prepared for this node's seat at this node's address. One that this node
// has asked for itself does not count, because the seat may have moved away while that request was on its way.
func (m *Machine) isInvited(reply *wire.ControlReply, status *nodestatus.Status) bool {
	under := status.Replacement
	return under != nil && under.Seat == int(m.Route.Seat) && under.NodeID != m.vacancy.prepared &&
		reply.PeerAddr == m.Route.PeerAddr
}

// silence returns how long the leader of a term has not heard a member at now (mono ns), at least. A leader says
// nothing about a member that it has never heard, so then the time counts from when this node first saw that.
func (v *vacancy) silence(now int64, member *nodestatus.Member, term uint64) time.Duration {
	if member.LastHeardMs != nil {
		return time.Duration(*member.LastHeardMs) * time.Millisecond
	}
	if seen := (unheardMember{member.Incarnation, term}); v.unheard != seen {
		v.unheard, v.unheardSince = seen, now
	}
	return time.Duration(now - v.unheardSince)
}

// prepareAnswered takes the leader's answer. Behind another replacement a refusal is expected. The node asks all the
// same, because that makes the leader give up a learner that does not answer.
func (m *Machine) prepareAnswered(e Answered) {
	attempt := m.state.attempt
	refused := e.Err == nil && e.Reply.Code != wire.ControlDone
	switch {
	case refused && attempt.behind != nil:
		m.awaitReplacement(attempt.behind)
	case refused && raft.Reason(e.Reply.Reason) == raft.ReasonUnderWay: // It has begun since this node looked.
		m.awaitVacancy("this node takes its seat when another replacement has finished")
	case m.attemptGoesOn(e):
		m.vacancy.prepared = e.Reply.Member.NodeID
		m.becomeReserving(attempt.leader, e.Reply)
	}
}

// awaitReplacement waits for the replacement in another seat. It gives advice only when that has lasted as long as one
// that an empty node has prepared can stand.
func (m *Machine) awaitReplacement(other *nodestatus.Replacement) {
	v, now := &m.vacancy, m.view.Now.Mono
	if v.ahead != other.NodeID {
		v.ahead, v.aheadSince = other.NodeID, now
	}
	why := fmt.Sprintf("this node takes its seat when the replacement in seat %d has finished", other.Seat)
	if time.Duration(now-v.aheadSince) >= takingLimit {
		why += "; if no node comes for that seat, cancel it with `ticketing cluster abort`"
	}
	m.awaitVacancy(why)
}

// becomeReserving makes this process head for the replacement that the leader has prepared.
func (m *Machine) becomeReserving(leader string, prepared *wire.ControlReply) {
	join := &auth.JoinCredential{
		Domain: prepared.Domain, Seat: uint8(m.Route.Seat), NodeID: prepared.Member.NodeID,
		PeerAddr: prepared.PeerAddr, NotAfterMillis: prepared.ExpiresMillis,
	}
	credential, err := join.Mint(m.cfg.Secrets)
	if err != nil {
		m.attemptFailed(err.Error())
		return
	}
	m.log(slog.LevelInfo, "this node replaces the old node in its seat", "seat", join.Seat)
	route := m.Route
	route.Path, route.Domain, route.CredentialEnd = Join, join.Domain, join.NotAfterMillis
	m.setRoute(route)
	m.Self.NodeID = raft.NodeID(join.NodeID)
	m.do(Rerouted{})
	m.become(Reserving)
	m.state.attempt = &attempt{leader: leader, credential: credential}
	fresh := m.newMarker()
	if m.Route.leavesDomain() {
		fresh.Succession = m.Marker.Succeed(raft.Roster{})
		fresh.Earlier = slices.DeleteFunc(fresh.Earlier, func(d raft.Domain) bool { return d == fresh.Domain })
	}
	noteLeases(fresh, readStatus(prepared))
	m.write(m.Marker.Enter(fresh))
}

// noteLeases gives a newcomer's marker the limit in the status of its leader, which may be nil. Without that, a new
// cluster that finds this marker has to assume the protocol's limit. While the leader pauses, longer leases may run.
func noteLeases(k *restart.Marker, status *nodestatus.Status) {
	if status == nil {
		return
	}
	k.MaxLeaseMillis = status.LongestLeaseMillis
	if status.Ready {
		k.LongestLeaseMillis = status.LongestLeaseMillis
	}
}

// lookAgain asks for the status once more. The member may have come back while the marker was written, and nothing but
// this node checks that.
func (m *Machine) lookAgain(Written) { m.askLeader(&wire.ControlRequest{Kind: wire.ControlStatus}) }

func (m *Machine) lookAnswered(e Answered) {
	if !m.attemptGoesOn(e) {
		return
	}
	if why := m.whyOccupied(e.Reply); why != "" {
		m.attemptFailed(why)
		return
	}
	attempt := m.state.attempt
	m.become(Claiming)
	m.state.attempt = attempt
	m.askLeader(&wire.ControlRequest{
		Kind: wire.ControlAdmit, Self: peer.PairOf(m.Self), PeerAddr: m.Route.PeerAddr, ClientAddr: m.cfg.ClientAddr,
		Credential: attempt.credential,
	})
}

func (m *Machine) claimAnswered(e Answered) {
	if m.attemptGoesOn(e) {
		m.becomeAdmitted(e.Reply)
	}
}

func (m *Machine) askLeader(request *wire.ControlRequest) {
	m.query(m.state.attempt.leader, request, peer.HandshakeLimit)
}

// attemptGoesOn reports whether the leader has done what was asked. If not, it ends the attempt.
func (m *Machine) attemptGoesOn(e Answered) bool {
	switch {
	case e.Err != nil:
		m.attemptFailed(e.Err.Error())
	case e.Reply.Code != wire.ControlDone:
		m.attemptFailed(e.Reply.Text)
	default:
		return true
	}
	return false
}

// attemptFailed ends an attempt to take the seat. A node that has got as far as its marker may have been admitted
// without hearing of it. So it first asks to be its own replacement, as its next process would.
func (m *Machine) attemptFailed(why string) {
	v := &m.vacancy
	v.backOff = min(max(2*v.backOff, vacancyPoll), longestBackOff)
	m.log(slog.LevelWarn, "an attempt to take this node's seat has failed: trying again", "why", why)
	if m.isIn(Seeking | Preparing) {
		m.becomeSeeking(v.backOff)
		return
	}
	m.renewSelf()
	m.becomeRejoining()
}
