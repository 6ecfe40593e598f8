package recovery

import "ticketing.internal/raft"

// Restarts finds the seats whose nodes are in a crash loop. Such a node may live long enough to begin an attempt, but
// never to finish one, and it forgets each failure. So the others have to blame it. The zero value has seen no survey.
type Restarts struct {
	Looping SeatSet // These seats have restarted twice or more.

	restarted SeatSet // These seats have restarted at least once.
	// processes has the process that answered last for each seat. It is zero for one that was founding.
	processes [raft.MaxVoters]raft.Member
}

// Note takes a complete survey. A restart into or out of a founding does not count, because it is part of an attempt.
func (r *Restarts) Note(s *Survey) {
	for _, seat := range s.Without(s.Silent).Seats() {
		report, last := s.seat(seat).Report, &r.processes[seat-1]
		if report.Founding {
			*last = raft.Member{}
			continue
		}
		if !last.IsZero() && *last != report.Self {
			r.Looping |= r.restarted & SetOf(seat)
			r.restarted |= SetOf(seat)
		}
		*last = report.Self
	}
}
