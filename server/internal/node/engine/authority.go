package engine

import (
	"ticketing.internal/lock"
	"ticketing.internal/server/nodestatus"
	"ticketing.internal/wire"
)

// Authority stands between the lock manager's commands and their application. It is the only difference between a standalone
// server and a node of a cluster: alone.Alone lets commands pass, and cluster.Node has a majority record them
// first.
type Authority interface {
	// Called inside a batch of the engine.

	lock.Log
	// Enter begins its work, once everything else is there.
	Enter(now lock.Time)
	// TokenBase is the token above which the lock manager starts.
	TokenBase() uint64
	// Decide tells the manager the fate of its undecided commands. It is called at the end of each batch, before leases start.
	Decide(now lock.Time)
	// MayLeave reports whether the grants of a batch may be sent. It is called once their leases have started, at now. None of them was
	// proposed before first (both in mono ns).
	MayLeave(first, now int64) bool
	// Deadline is by when Decide must be called again, in mono ns.
	Deadline() int64
	// Unready says why acquires are refused at now (mono ns).
	Unready(now int64) NotReady
	// IsRecovering reports whether leases from before a restart or a refounding may still run at now (mono ns).
	IsRecovering(now int64) bool
	// RefusedFor returns for how long after now acquires will be refused with B code, as far as it knows, in ns. code is no_leader or
	// recovering.
	RefusedFor(now int64, code wire.Busy) int64
	// MayStop reports whether a server that was told to stop may drain or, the last time, end, and does what is due for that. It is called
	// at the end of each batch until it says yes. insist: permission is not waited for any longer.
	MayStop(now lock.Time, last, insist bool) bool
	// Describe fills in the fields of /status that depend on the mode.
	Describe(s *nodestatus.Status)
	// Measure fills in those of /metrics that it knows, at now (mono ns).
	Measure(now int64, m *Metrics)

	// Written takes the outcome of the write that was started last.
	Written(now lock.Time, err error)
	// Mislaid takes the news that what was written is gone from the disk.
	Mislaid(now lock.Time, err error)
	// Final ends everything: from now on nothing is granted or proposed. It returns the slot that is to be written last, nil if none is.
	Final(now lock.Time) (slot []byte)
	// Unwritten says what the next start needs if the disk does not have what it should at the end. err is that of the wait for the last write.
	Unwritten(now lock.Time, err error) error

	// Called without the engine's lock, after each batch.
	AfterBatch()
}

// Enter begins the work of the authority.
func (e *Engine) Enter() { e.Batch(e.Authority.Enter) }

// Written takes the outcome of the write that was started last.
func (e *Engine) Written(err error) {
	e.tellOfDisk(func(now lock.Time) { e.Authority.Written(now, err) })
}

// Mislaid takes it that what was written is gone from the disk.
func (e *Engine) Mislaid(err error) {
	e.tellOfDisk(func(now lock.Time) { e.Authority.Mislaid(now, err) })
}

// tellOfDisk has the first loop call f, in the order of these calls. A write may let thousands of grants pass. The
// loop answers its own connections directly, where a batch outside a loop would have to keep each answer as mail.
func (e *Engine) tellOfDisk(f func(now lock.Time)) {
	e.Batch(func(lock.Time) {
		e.timekeeper.do(func() {
			f(e.Now)
			e.NoteReadiness(e.Now.Mono)
		})
	})
}
