package join

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/engine"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/server/nodestatus"
	"ticketing.internal/wire"
)

const (
	askPauseMin = 200 * time.Millisecond
	// AskPauseMax bounds the pause between two rounds of asking, to which up to a half is added at random.
	AskPauseMax = 3200 * time.Millisecond
	// MostRedirects bounds how often one round of asking is sent from a node to another as the leader.
	MostRedirects = 5
	// askPatience is how many pauses a handshake may take: a node that is silent, as one that is stopped, must not take
	// the time of those that would answer. It grows with the pause, for nodes that are only slow.
	askPatience = 5
)

// question is a request that is put to one member after the other, and to the leader that they name, until the answer
// is final: done, or rejected for a reason that does not pass by itself.
type question struct {
	request   *wire.ControlRequest
	pause     time.Duration // pause follows the present round.
	leader    string        // leader is the address that has answered as the leader. It is asked first.
	sawOpen   bool          // A member has answered that knows the domain to be open.
	sawMember bool

	// These fields belong to the present round.

	queue     []string
	asked     []string
	unheard   bool // An address has neither answered nor refused the connection.
	missed    bool // The address of another seat has not answered.
	sawDomain bool // A node has answered that is in a domain, or heads for one.
	answered  bool // Somebody has answered, so an address that is out of reach is not the reason for waiting.
}

// ask begins, after a pause, to put a request to the members.
func (m *Machine) ask(request *wire.ControlRequest, pause time.Duration) {
	m.state.question = &question{request: request, pause: askPauseMin}
	m.dueIn(pause)
}

// beginRound puts the question to everybody once more.
func (m *Machine) beginRound(Due) {
	q := m.state.question
	q.queue = slices.Clone(m.Route.LookAt)
	m.cfg.Random.Shuffle(len(q.queue), func(i, j int) { q.queue[i], q.queue[j] = q.queue[j], q.queue[i] })
	if q.leader != "" {
		q.queue = slices.Insert(q.queue, 0, q.leader)
	}
	q.leader, q.asked = "", nil
	q.answered, q.unheard, q.missed, q.sawDomain = false, false, false, false
	m.askNext()
}

// askNext puts the question to the next address. After the last it pauses.
func (m *Machine) askNext() {
	q := m.state.question
	for len(q.queue) > 0 {
		addr := q.queue[0]
		q.queue = q.queue[1:]
		if !slices.Contains(q.asked, addr) {
			q.asked = append(q.asked, addr)
			m.query(addr, q.request, askPatience*q.pause)
			return
		}
	}
	if m.isIn(Rejoining) && m.hasNeverOpened() && m.isTooLate(m.view) {
		m.neverOpened(nil)
		return
	}
	if m.isIn(Seeking) {
		m.noteFruitlessRound()
	}
	m.dueIn(q.pause/2 + time.Duration(m.cfg.Random.Int64N(int64(q.pause))))
	q.pause = min(2*q.pause, AskPauseMax)
}

// finalAnswer returns the reply in e if it is final. Otherwise it returns nil, and goes on asking.
func (m *Machine) finalAnswer(e Answered) *wire.ControlReply {
	q, addr := m.state.question, e.Query.Addr
	reply, err := refusalAsReply(e)
	if m.isIn(Seeking) {
		m.noteSearch(addr, err)
	} else {
		m.noteWaiting(addr, reply, err)
	}
	if err != nil {
		q.unheard = q.unheard || !errors.Is(err, peer.ErrPortClosed)
		q.missed = q.missed || addr != m.Route.PeerAddr
		m.askNext()
		return nil
	}
	q.answered, q.sawMember = true, true
	q.sawDomain = q.sawDomain || reply.Domain != raft.Domain{}
	reason := raft.Reason(reply.Reason)
	switch reason {
	case raft.ReasonUnderWay, raft.ReasonTooSoon, raft.ReasonStillHeard, raft.ReasonAlreadyOpen:
		q.sawOpen = true // Only an open domain gives these reasons.
	}
	switch {
	case reason == raft.ReasonBurned && m.HasRoster(): // The process stays for the next attempt to refound the cluster.
	case reply.Code == wire.ControlDone, reply.Code == wire.ControlRejected && !reason.Retry():
		return reply
	case reply.Code == wire.ControlRejected:
		q.leader, q.queue = addr, nil
	case reply.Leader != "" && len(q.asked) < len(m.Route.LookAt)+MostRedirects:
		q.queue = slices.Insert(q.queue, 0, reply.Leader)
	}
	m.askNext()
	return nil
}

// refusalAsReply returns the outcome of a query. A refused handshake is an answer too if it says that this process or
// the credential's NodeID has had its time, or that another process has the NodeID.
func refusalAsReply(e Answered) (*wire.ControlReply, error) {
	refusal, ok := errors.AsType[*peer.ProvedRefusal](e.Err)
	if !ok || refusal.Reason != raft.RefuseRetired && refusal.Reason != raft.RefuseOtherIncarnation {
		return e.Reply, e.Err
	}
	reason := uint8(raft.ReasonCredentialConsumed)
	return &wire.ControlReply{Code: wire.ControlRejected, Reason: reason, Text: refusal.Words()}, nil
}

// noteWaiting says why this process is not admitted yet.
func (m *Machine) noteWaiting(addr string, reply *wire.ControlReply, err error) {
	why := engine.NotReady{Code: nodestatus.NotReadyJoining}
	switch {
	case err != nil:
		why.Why, why.Advice = err.Error(), wire.SeeStatus
	case reply.Code == wire.ControlNotLeader && reply.Leader == "":
		why = engine.NotReady{Code: nodestatus.NotReadyJoiningNoLeader, Why: "it knows no leader"}
	case reply.Code != wire.ControlDone:
		why.Why = strings.TrimPrefix(reply.Text, "raft: ")
	}
	if why.Why == "" {
		return
	}
	m.do(NotAdmitted{Addr: addr, Why: why.Why})
	if err == nil || !m.state.question.answered {
		text := fmt.Sprintf("%v: asked %s to be admitted: %s", m.Route.Path, addr, why.Why)
		m.waiting = engine.NotReady{Code: why.Code, Why: text, Advice: why.Advice}
	}
}
