package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/lock"
	"ticketing.internal/raft"
	"ticketing.internal/server/node/engine"
	"ticketing.internal/server/node/peer"
	"ticketing.internal/server/node/restart"
	"ticketing.internal/wire"
)

// Node is this process as a member of a cluster, or on its way to becoming one. It is the engine.Authority of its engine, and the
// peer.Driver of the transport between nodes. All of it is guarded by the engine's lock.
type Node struct {
	// Set before Enter, and not changed after that.

	Transport *peer.Transport
	Link      Link              // the transport, as far as this node uses it
	Fail      func(error)       // ends the process because of an error; only the first call counts
	Watch     func(*raft.Event) // sees every step of Raft in a simulation; nil in a server
	cfg       Config
	engine    *engine.Engine
	random    *rand.Rand // of incarnations, elections and pauses

	// Who it is.

	Self      raft.Member                  // its NodeID is 0 until it is admitted
	Plan      Plan                         // Seat and PeerAddr are those that it was admitted with
	replica   replica                      // its part in Raft
	shown     map[raft.Member]uint64       // the highest term that each pair has shown
	snapshots struct{ sent, taken uint64 } // begun to be sent, and installed here
	told      told                         // what its events have said
	running   bool                         // from Enter to Final, or to the error that ends the process
	stepAt    int64                        // mono ns of the next step; never while something else brings it
	enteredAt int64                        // mono ns of Enter
	wasInRaft bool                         // at any time

	// What the disk is to say.

	marker *restart.Marker // nil: no domain was entered here
	writes restart.Writes  // of the marker
	onDisk func()          // what waits until the marker is on the disk; nil: nothing does

	// Its way into the domain.

	waiting         engine.NotReady // what it waits for
	Boot            *raft.Bootstrap // while the domain is being made
	otherCredential raft.Seat       // whose node has shown another credential than this bootstrap's; 0: none
	missing         []raft.Seat     // who had not taken part in the bootstrap when its credential ended
	restarted       raft.Seat       // of a first node that has restarted before the domain was open; 0: none
	question        *question       // asked of other members; nil: nothing is
	sawOpen         bool            // a member has answered that knows the domain to be open
	burned          bool            // the domain is burned: this process ends in the next round of chores, when the others have heard of it
	openBy          int64           // mono ns by which a bootstrap that was handed over is to open
	vacancy         vacancy         // what an empty node has seen of its seat in a cluster that runs
	called          foreignCall     // for `ticketing cluster bootstrap`

	// What lets the same machines refound the cluster.

	keeper rosterKeeper
	loss   loss

	stop stopState
}

// Config is what an operator chooses for a member.
type Config struct {
	Heartbeat, ElectionTimeout time.Duration // as raft.Config has them
	LogBytes, RetainBytes      int           // the same
	StopPatience               time.Duration // the longest wait for permission to stop; 0 asks nobody
	ClientAddr                 string        // host:port at which clients reach this node
	Join                       string        // the credential of a replacement; "": none
	Refound                    bool          // after the loss of a majority, found a successor without an operator
	RefoundMajority            bool          // with Refound: mark the roster, so that a majority of its seats can found one
}

// Link is what a member needs of the transport between nodes. It is called inside a batch, and nothing waits.
type Link interface {
	// Send queues m for m.To. Without a connection, or room, m is dropped, which Raft repairs.
	Send(m *raft.Message)
	Broadcast(kind wire.PeerType, body func(dst []byte) []byte)
	SetTargets(self raft.Member, targets []peer.Target)
	Drop(now lock.Time, m raft.Member, why peer.Refusal)
	// Query puts a request to the node at addr. answer is called once, later and inside a batch, unless the link is closed before.
	Query(now lock.Time, addr string, request *wire.ControlRequest, patience time.Duration, answer func(lock.Time, *wire.ControlReply, error))
}

// New makes the node that plan describes. Its transport still needs a world, it itself Fail, and its engine a disk.
func New(cfg Config, plan Plan, secrets *auth.ClusterSecrets, e *engine.Engine, random *rand.Rand) *Node {
	m := &Node{cfg: cfg, Plan: plan, marker: plan.Marker, shown: map[raft.Member]uint64{}, engine: e, random: random, stepAt: engine.Never}
	m.Transport = peer.New(m, secrets, e.Log, rand.New(rand.NewPCG(random.Uint64(), random.Uint64())))
	m.Link = m.Transport
	m.keeper = rosterKeeper{node: m, capable: map[raft.Member]peer.PriorLeases{}}
	m.loss = loss{lookAt: engine.Never, leaveAt: engine.Never}
	m.replica = replica{
		node: m, engine: e, tickAt: engine.Never, giveUpAt: engine.Never,
		electionPatience: max(leastElectionPatience, 4*int64(cfg.ElectionTimeout)), // twice the longest time-out
	}
	m.Self.Incarnation = m.freshIncarnation()
	m.prepareEntry()
	return m
}

// prepareEntry sets up the way into the domain that the plan names.
func (m *Node) prepareEntry() {
	plan := &m.Plan
	m.keeper.own = priorLeases(plan)
	m.waiting = engine.NotReady{Code: engine.NotReadyJoining, Why: plan.Mode.String() + ": waiting to be admitted by the leader"}
	switch plan.Mode {
	case Empty:
		m.noteVacancy(noClusterFound)
	case Bootstrap:
		m.Self.NodeID = raft.NodeID(plan.Seat)
		m.waiting = engine.NotReady{Code: engine.NotReadyBootstrap, Why: "waiting for the other nodes of the bootstrap"}
		// The first node that connects may do so before Enter, and shows itself once.
		m.Boot = raft.NewBootstrap(m.bootstrapConfig())
	case Join:
		m.Self.NodeID = raft.NodeID(plan.Join.NodeID)
	}
}

// Raft is this node's part in Raft, for who watches it; nil before it takes part, and after its end.
func (m *Node) Raft() *raft.Node { return m.replica.raft }

// registry is what this node knows of the members: nothing before it takes part in Raft.
func (m *Node) registry() *raft.Registry {
	if m.replica.raft == nil {
		return &raft.Registry{}
	}
	return m.replica.raft.Registry()
}

func (m *Node) leads() bool { return m.replica.state.Role == raft.RoleLeader }

// Enter implements engine.Authority: it begins to bring this process into its domain.
func (m *Node) Enter(now lock.Time) {
	m.running, m.enteredAt = true, now.Mono
	m.loss.heardAt, m.loss.lookAt = now.Mono, now.Mono+chorePause
	m.engine.Manager.SetLongestLease(m.Plan.maxLeaseMillis())
	m.engine.Manager.StepDown(now) // until this node leads
	switch m.Plan.Mode {
	case Empty:
		m.engine.SetDomain(m.Plan.Domain)
		m.seekSeat(now, 0)
	case Bootstrap:
		m.connectToMembers()
		m.stepAt = now.Mono
	case Join:
		m.join()
	default:
		m.rejoin()
	}
}

// Decide implements engine.Authority.
func (m *Node) Decide(now lock.Time) {
	if m.engine.MayJudge(now) {
		m.Transport.Step(now)
		if now.Mono >= m.stepAt && m.running {
			m.step(now)
		}
		m.watchLoss(now)
	}
	m.replica.decide(now)
	m.judgeStops(now)
	if !m.running {
		return
	}
	if m.replica.raft != nil && m.marker.NoteToken(m.engine.Manager.LastToken()) {
		m.writes.Wanted = true
	}
	if m.writes.Begin(now.Mono) {
		m.keeper.writing = m.marker.Changing
		m.engine.Disk.Start(restart.EncodeMarker(m.marker))
	}
}

// step does what is due: for the way into the domain, and after that once a second.
func (m *Node) step(now lock.Time) {
	m.stepAt = engine.Never
	switch {
	case m.isEnding():
	case m.replica.raft != nil:
		m.chores(now)
	case m.question != nil:
		m.beginRound(now)
	case m.Boot != nil:
		m.advanceBootstrap(now)
	}
}

const (
	chorePause = int64(time.Second)
	// markerPeriod is how often the marker is written at least, in ns: who finds out at the next start that the disk refuses it is too late.
	markerPeriod = int64(time.Minute)
)

// chores repeats what others may have missed while the domain is being made, and ends a node whose domain never opened.
func (m *Node) chores(now lock.Time) {
	m.stepAt = now.Mono + chorePause
	m.noteMarker(now.Mono)
	m.noteSilence()
	m.measureDistance(now)
	if m.followRoster() {
		m.writes.Wanted = true
	}
	if now.Mono-m.writes.StartAt >= markerPeriod {
		m.writes.Wanted = true
	}
	switch registry := m.registry(); {
	case m.burned:
		m.neverOpened(nil)
	case registry.Burned:
		m.burned = true
	case registry.Open:
		m.Boot = nil
	case m.Boot != nil:
		m.tellAcceptances(m.Boot.Propose())
		if m.isTooLate(now) && !m.replica.raft.Status().BootstrapHeld {
			m.neverOpened(nil)
		}
	}
}

// isEnding reports whether this process has ended its work, or is about to.
func (m *Node) isEnding() bool { return !m.running || m.loss.leaving != nil }

// endWith ends the process because of err.
func (m *Node) endWith(err error) {
	if m.running {
		m.running = false
		m.Fail(err)
	}
}

// keep changes the marker, and calls then when the change is on the disk.
func (m *Node) keep(next *restart.Marker, then func()) {
	m.marker, m.writes.Wanted, m.onDisk, m.stepAt = next, true, then, engine.Never
}

// Written implements engine.Authority.
func (m *Node) Written(now lock.Time, err error) {
	m.writes.End(now.Mono, err)
	if !m.running {
		return
	}
	if err == nil {
		m.keeper.noteWritten()
	}
	switch then := m.onDisk; {
	case errors.Is(err, restart.ErrLasting) && then != nil:
		m.endWith(err) // it will never succeed
	case err == nil && then != nil && !m.writes.Wanted:
		m.onDisk = nil
		then()
	}
	// Else nothing was promised yet. To end here would cost the next process a NodeID, and a new domain its opening.
	m.noteMarker(now.Mono)
}

// Mislaid implements engine.Authority.
func (m *Node) Mislaid(now lock.Time, err error) {
	m.writes.Lose(err)
	m.noteMarker(now.Mono)
}

// noteMarker says it if the marker cannot be written. This node goes on, but its next process may not find what it needs.
func (m *Node) noteMarker(now int64) {
	m.writes.NoteStall(now)
	switch failing := m.writes.Failure != nil; {
	case !failing && m.told.markerAt != 0:
		m.told.markerAt = 0
		m.engine.Note(engine.EventReadiness, slog.LevelInfo, "the state file can be written again")
	case failing && now >= m.told.markerAt:
		m.told.markerAt = now + markerReminder
		m.engine.Note(engine.EventStateUnwritable, slog.LevelError, "the state file cannot be written: trying again; "+
			"repair the disk before you restart this node, because it needs that file to rejoin", "why", m.writes.Failure)
	}
}

// Unready implements engine.Authority. A node that takes over a seat is not ready before its predecessor is retired: until then an operator
// must not stop the next node.
func (m *Node) Unready(now int64) engine.NotReady {
	why := m.unready(now)
	why.Advice = m.advice(why.Code)
	return why
}

func (m *Node) unready(now int64) engine.NotReady {
	registry, why := m.registry(), m.waiting
	voter := registry.Voter(m.Plan.Seat)
	switch {
	case m.restarted != 0 && !registry.Open:
		text := fmt.Sprintf("seat %d: %s", m.restarted, m.restartedText())
		return engine.NotReady{Code: engine.NotReadyBootstrap, Why: text}
	case m.replica.raft == nil:
	case (m.Plan.Mode != Bootstrap || registry.Open) && (voter == nil || voter.Member != m.Self):
		return engine.NotReady{Code: engine.NotReadyCatchingUp, Why: "this node is catching up to take over its seat"}
	default:
		why = m.replica.unready(now)
	}
	if m.writes.Failure != nil && (why.Code == "" || m.replica.raft == nil) {
		return engine.NotReady{Code: engine.NotReadyMarker, Why: "the state file cannot be written, and this node needs it to rejoin after a restart: " + m.writes.Failure.Error()}
	}
	return why
}

// TokenBase implements engine.Authority: a cluster's is in its log.
func (m *Node) TokenBase() uint64 { return 0 }

// Deadline implements engine.Authority.
func (m *Node) Deadline() int64 {
	return min(m.stepAt, m.Transport.Deadline(), m.replica.tickAt, m.replica.giveUpAt, m.loss.lookAt, m.loss.leaveAt)
}

// MayLeave implements engine.Authority. A grant that the log holds may be sent.
func (m *Node) MayLeave(first, now int64) bool { return true }

// AfterBatch implements engine.Authority.
func (m *Node) AfterBatch() { m.Transport.Flush() }

// Final implements engine.Authority. What could not be written has its last chance.
func (m *Node) Final(lock.Time) (slot []byte) {
	m.withdraw()
	waitsItsTurn := m.writes.Wanted && m.onDisk == nil // behind a write that is under way
	if waitsItsTurn || m.writes.Failure != nil && !m.writes.InFlight {
		return restart.EncodeMarker(m.marker)
	}
	return nil
}

// Unwritten implements engine.Authority.
func (m *Node) Unwritten(_ lock.Time, err error) error {
	err = cmp.Or(err, m.writes.Failure)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, restart.ErrLost):
		return fmt.Errorf("the state file of this node is gone: %v; its next start needs a credential: %s",
			err, replaceAdvice(m.Plan.Seat, m.Plan.PeerAddr))
	}
	return fmt.Errorf("writing the state file at the stop: %v; the next start brings the file up to date", err)
}
