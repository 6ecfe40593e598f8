package succession

import (
	"errors"
	"fmt"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"ticketing.internal/auth"
	"ticketing.internal/raft"
	"ticketing.internal/wire"
)

// Report is a node's answer to a survey.
type Report struct {
	// Of its process.

	Domain        raft.Domain
	Self          raft.Member
	WallMillis    int64              // its clock, Unix ms
	InRaft        bool               // it takes part in the Raft of a domain that has opened
	Configuration raft.Configuration // in force there
	HearsLeader   bool               // of a domain that has opened
	Founding      bool               // it is a first node of a successor that may still open
	Automatic     bool               // it has TICKETING_AFTER_LOSS=refound or refound-majority
	Busy          string             // why it cannot take a credential now; "": it can

	// Of its marker.

	Seat           raft.Seat
	Homes          []raft.Home // that its state directory may be
	Roster         raft.Roster
	Changing       raft.NodeID
	LookAt         []string // with Changing, the peer addresses of the members: the newcomer's is among them
	MaxLeaseMillis uint32
	TokenMark      uint64

	Standing *Standing // nil if the node or the asker speaks peer protocol 3
	Outlook  *Outlook  // nil if the node or the asker speaks peer protocol 4 at most
}

// Outlook is the part of a report by which a majority chooses its founders, and its moment.
type Outlook struct {
	LeaderlessMillis uint32  // how long the process has had no leader, at least
	Avoids           SeatSet // did not answer its last survey
	Blames           SeatSet // have made its last attempts to found a successor fail
}

func (r *Report) outlook() Outlook {
	if r.Outlook == nil {
		return Outlook{}
	}
	return *r.Outlook
}

// TrimFor leaves out what an asker of that peer protocol does not know. It would reject the whole report.
func (r *Report) TrimFor(version uint16) {
	if version < wire.PeerVersionMajority {
		r.Outlook = nil
	}
	if version < wire.PeerVersionBootstrap {
		r.Standing = nil
	}
}

// Standing is the part of a report that `ticketing cluster bootstrap` needs beyond what refounding does.
type Standing struct {
	Waits         bool // it has TICKETING_WHEN_EMPTY=wait
	HasState      bool // it has a state file
	Unopened      bool // that state is of a bootstrap, and nothing in it says that the domain has opened
	Bootstrapping bool // it is a first node of a new domain that may still open, and that is no successor
	Spent         bool // it has taken a credential, or has been in a Raft: only the next process can take another one

	Seat               raft.Seat // that it would take in a new cluster
	PeerAddr           string    // at which it expects the other nodes to reach it
	Peers              []string  // TICKETING_PEERS
	LongestLeaseMillis uint32    // that may run, as its state file says; 0: not known

	Caller Caller // that has dialled it in the last seconds; zero: none has
}

// Caller is a member of another domain that has dialled a node, as it dials all members of its cluster.
type Caller struct {
	Domain     raft.Domain
	ClientAddr string // a handshake names no peer address
}

func (s *Standing) flags() []*bool {
	return []*bool{&s.Waits, &s.HasState, &s.Unopened, &s.Bootstrapping, &s.Spent}
}

// AwaitsNewCluster begins the Busy of a node that has the credential of a new cluster, which has not opened yet.
// What that cluster waits for follows. Version 0.2.0 rejects a report with a flag that it does not know.
const AwaitsNewCluster = "waits for a new cluster: "

// ErrRestartAsNew is among the reasons why a process ends if it can no longer be a member, but the next one may.
var ErrRestartAsNew = errors.New("this process cannot stay in the cluster; the node must start again")

// errMalformed says that a report does not decode.
var errMalformed = errors.New("its answer to the survey is malformed")

// RosterOf returns the roster that the credential of a successor carries. It is zero for any other credential.
func RosterOf(c *auth.BootstrapCredential) raft.Roster {
	roster := raft.Roster{Generation: c.Generation, Marked: c.Marked}
	for i, home := range c.Homes {
		roster.Seats = append(roster.Seats, raft.RosterSeat{Home: home, PeerAddr: c.Seats[i].PeerAddr})
	}
	return roster
}

// Refusal says why the state directory of this report must not take part in a successor with that roster. It is "" if
// it may. Safety rests on this check, which each node makes against its own marker.
func (r *Report) Refusal(roster raft.Roster) string {
	switch own := r.Roster.Generation; {
	case !r.isIn(roster):
		return "has another state directory than the cluster had in this seat"
	case own > roster.Generation || own == roster.Generation && !r.Roster.Equal(roster):
		return "knows that a machine was replaced since"
	case own == roster.Generation && r.Changing != 0:
		return fmt.Sprintf("had begun to replace a machine by node %d, and does not know how that ended", r.Changing)
	}
	return ""
}

// isIn reports whether the state directory of this report is the home that roster names for its seat.
func (r *Report) isIn(roster raft.Roster) bool {
	return r.Seat >= 1 && int(r.Seat) <= len(roster.Seats) && slices.Contains(r.Homes, roster.Seats[r.Seat-1].Home)
}

func (r *Report) flags() []*bool {
	return []*bool{&r.InRaft, &r.HearsLeader, &r.Founding, &r.Automatic}
}

// Encode returns r as the data of a reply. docs/internals/protocol-peer.md has the layout.
func (r *Report) Encode() []byte {
	var b cryptobyte.Builder
	b.AddBytes(r.Domain[:])
	addMember(&b, r.Self)
	b.AddUint64(uint64(r.WallMillis))
	addFlags(&b, r.flags())
	for _, half := range [][]raft.Member{r.Configuration.Voters, r.Configuration.Next} {
		b.AddUint8(uint8(len(half)))
		for _, m := range half {
			addMember(&b, m)
		}
	}
	b.AddUint24LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(r.Busy)) })
	b.AddUint8(uint8(r.Seat))
	b.AddUint8(uint8(len(r.Homes)))
	for _, home := range r.Homes {
		b.AddBytes(home[:])
	}
	b.AddUint32(uint32(r.Changing))
	b.AddUint32(r.MaxLeaseMillis)
	b.AddUint64(r.TokenMark)
	addTexts(&b, r.LookAt)
	b.AddBytes(raft.AppendRoster(nil, &r.Roster))
	if s := r.Standing; s != nil {
		addFlags(&b, s.flags())
		b.AddUint8(uint8(s.Seat))
		addText(&b, s.PeerAddr)
		addTexts(&b, s.Peers)
		b.AddUint32(s.LongestLeaseMillis)
		b.AddBytes(s.Caller.Domain[:])
		addText(&b, s.Caller.ClientAddr)
	}
	if o := r.Outlook; o != nil && r.Standing != nil {
		b.AddUint32(o.LeaderlessMillis)
		b.AddUint8(uint8(o.Avoids))
		b.AddUint8(uint8(o.Blames))
	}
	return b.BytesOrPanic()
}

func addFlags(b *cryptobyte.Builder, flags []*bool) {
	var bits uint8
	for i, set := range flags {
		if *set {
			bits |= 1 << i
		}
	}
	b.AddUint8(bits)
}

func addText(b *cryptobyte.Builder, text string) {
	b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(text)) })
}

func addTexts(b *cryptobyte.Builder, texts []string) {
	b.AddUint8(uint8(len(texts)))
	for _, text := range texts {
		addText(b, text)
	}
}

func addMember(b *cryptobyte.Builder, m raft.Member) {
	b.AddUint32(uint32(m.NodeID))
	b.AddBytes(m.Incarnation[:])
}

// DecodeReport decodes all of data.
func DecodeReport(data []byte) (*Report, error) {
	r, s := new(Report), cryptobyte.String(data)
	var wall uint64
	var busy cryptobyte.String
	ok := s.CopyBytes(r.Domain[:]) && readMember(&s, &r.Self) && s.ReadUint64(&wall) && readFlags(&s, r.flags()) &&
		readList(&s, &r.Configuration.Voters, readMember) && readList(&s, &r.Configuration.Next, readMember) &&
		s.ReadUint24LengthPrefixed(&busy) && s.ReadUint8((*uint8)(&r.Seat)) && readList(&s, &r.Homes, readHome) &&
		s.ReadUint32((*uint32)(&r.Changing)) && s.ReadUint32(&r.MaxLeaseMillis) && s.ReadUint64(&r.TokenMark) &&
		readList(&s, &r.LookAt, readText) && readRoster(&s, &r.Roster)
	if ok && !s.Empty() {
		r.Standing = new(Standing)
		ok = readStanding(&s, r.Standing)
	}
	if ok && !s.Empty() {
		r.Outlook = new(Outlook)
		ok = s.ReadUint32(&r.Outlook.LeaderlessMillis) && s.ReadUint8((*uint8)(&r.Outlook.Avoids)) &&
			s.ReadUint8((*uint8)(&r.Outlook.Blames)) && s.Empty()
	}
	if !ok {
		return nil, errMalformed
	}
	r.WallMillis = int64(wall)
	r.Busy = string(busy)
	return r, nil
}

func readStanding(s *cryptobyte.String, st *Standing) bool {
	return readFlags(s, st.flags()) && s.ReadUint8((*uint8)(&st.Seat)) && readText(s, &st.PeerAddr) &&
		readList(s, &st.Peers, readText) && s.ReadUint32(&st.LongestLeaseMillis) &&
		s.CopyBytes(st.Caller.Domain[:]) && readText(s, &st.Caller.ClientAddr)
}

// readRoster finds the end of a roster, and has package raft decode and check it.
func readRoster(s *cryptobyte.String, roster *raft.Roster) bool {
	whole := *s
	readSeat := func(s *cryptobyte.String, seat *raft.RosterSeat) bool {
		return readHome(s, &seat.Home) && readText(s, &seat.PeerAddr)
	}
	if !s.ReadUint64(&roster.Generation) || !readList(s, &roster.Seats, readSeat) {
		return false
	}
	decoded, err := raft.DecodeRoster(whole[:len(whole)-len(*s)])
	if err == nil {
		*roster = *decoded
	}
	return err == nil
}

// readFlags reads one byte, in which no unknown bit may be set.
func readFlags(s *cryptobyte.String, flags []*bool) bool {
	var bits uint8
	ok := s.ReadUint8(&bits)
	for i, set := range flags {
		*set = bits&(1<<i) != 0
	}
	return ok && bits>>len(flags) == 0
}

func readMember(s *cryptobyte.String, m *raft.Member) bool {
	return s.ReadUint32((*uint32)(&m.NodeID)) && s.CopyBytes(m.Incarnation[:])
}

func readHome(s *cryptobyte.String, home *raft.Home) bool { return s.CopyBytes(home[:]) }

func readText(s *cryptobyte.String, text *string) bool {
	var bytes cryptobyte.String
	ok := s.ReadUint8LengthPrefixed(&bytes)
	*text = string(bytes)
	return ok
}

// readList reads a count of one byte, and so many elements.
func readList[T any](s *cryptobyte.String, list *[]T, read func(*cryptobyte.String, *T) bool) bool {
	var count uint8
	ok := s.ReadUint8(&count)
	for ; ok && count > 0; count-- {
		var element T
		ok = read(s, &element)
		*list = append(*list, element)
	}
	return ok
}
