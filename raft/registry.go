package raft

import (
	"cmp"
	"slices"
)

// Bounds of the registry.
const (
	maxRetired  = 64 // retired members remembered
	maxConsumed = 64 // consumed credentials remembered; the ones that end first go first
	maxGivenWay = 16 // replacements that gave way remembered
)

// Registry is the replicated table of members. The state machine of the log's Control entries is its apply method; it
// is a pure function of the entries applied, so it is equal on every member at the same index.
type Registry struct {
	Domain Domain
	// Issued is the highest NodeID ever issued.
	Issued NodeID
	// Members are the voters and the learner, sorted. A predecessor is one until the final entry is applied.
	Members []MemberInfo
	// Retired are the last 64, oldest first.
	Retired     []RetiredMember
	GivenWay    []GivenWay // the last 16, oldest first
	Consumed    []Consumed
	Replacement *Replacement // the one under way, or nil

	// Initial are the voters of the InitialConfig, without vacant seats. Every one of them acknowledges Bootstrap
	// before ServiceOpen.
	Initial []Member
	// NotAfterMillis is the end of the bootstrap credential, Unix milliseconds.
	NotAfterMillis int64
	Bootstrapped   bool   // the Bootstrap entry is applied
	Open           bool   // ServiceOpen is applied
	Burned         bool   // Burn is applied: never open
	BootstrapIndex uint64 // of the Bootstrap entry; 0: not applied
	TokenBase      uint64
	AfterLoss      bool // acquires wait out the leases of the domain before

	// Roster is zero until a ControlRoster is applied, and so is the rest.
	Roster          Roster
	Leases          Leases
	RefoundedMillis int64 // Unix milliseconds at which this domain succeeded a lost one; 0: an operator made it
}

// RetiredMember is a member that is no longer one.
type RetiredMember struct {
	Member Member
	Seat   Seat
}

// GivenWay is a replacement that was prepared and gave way to a member's return before anybody had come for it.
type GivenWay struct {
	NodeID NodeID // that was issued for it
	Seat   Seat   // whose member returned
}

// Consumed is a credential that was used.
type Consumed struct {
	Credential    CredentialID
	ExpiresMillis int64 // Unix milliseconds; pruned by a later entry's wall time
}

// Replacement is the change under way.
type Replacement struct {
	Seat        Seat
	Predecessor Member
	// Newcomer's incarnation is zero until it is admitted.
	Newcomer      Member
	PeerAddr      string
	ExpiresMillis int64 // of the join credential, Unix milliseconds; 0 for a rejoin
	Joint         bool  // the joint entry is applied
	Home          Home  // the newcomer's; zero if it keeps the seat's, and while there is no roster
}

// Admitted reports whether the learner is bound to an incarnation.
func (r *Replacement) Admitted() bool { return r.Newcomer.Incarnation != Incarnation{} }

// find returns the row that is the one looked for, or nil.
func find(rows []MemberInfo, is func(*MemberInfo) bool) *MemberInfo {
	for i := range rows {
		if is(&rows[i]) {
			return &rows[i]
		}
	}
	return nil
}

// Member returns m's row, or nil.
func (r *Registry) Member(m Member) *MemberInfo {
	return find(r.Members, func(i *MemberInfo) bool { return i.Member == m })
}

// byNodeID returns the row with that NodeID, or nil.
func (r *Registry) byNodeID(id NodeID) *MemberInfo {
	return find(r.Members, func(i *MemberInfo) bool { return i.Member.NodeID == id })
}

// Voter returns the row of the seat's present voter, or nil: the predecessor until the final entry is applied.
func (r *Registry) Voter(s Seat) *MemberInfo {
	return find(r.Members, func(i *MemberInfo) bool { return i.Seat == s && !i.Learner })
}

// IsRetired reports whether x was issued and belongs to nobody any more.
func (r *Registry) IsRetired(x NodeID) bool {
	return x != 0 && x <= r.Issued && r.byNodeID(x) == nil &&
		(r.Replacement == nil || r.Replacement.Newcomer.NodeID != x)
}

// RetiredSeat returns the seat that m had, or 0 if it is not among those remembered.
func (r *Registry) RetiredSeat(m Member) Seat {
	for i := range r.Retired {
		if r.Retired[i].Member == m {
			return r.Retired[i].Seat
		}
	}
	return 0
}

// GaveWayTo returns the seat to whose return the replacement that had NodeID x gave way, or 0.
func (r *Registry) GaveWayTo(x NodeID) Seat {
	for _, g := range r.GivenWay {
		if g.NodeID == x {
			return g.Seat
		}
	}
	return 0
}

// IsConsumed reports whether the credential was used.
func (r *Registry) IsConsumed(id CredentialID) bool {
	return slices.ContainsFunc(r.Consumed, func(c Consumed) bool { return c.Credential == id })
}

// newRegistry is the registry of a domain whose log is empty.
func newRegistry(initial *InitialConfig) Registry {
	return Registry{
		Domain:         initial.Domain,
		Issued:         NodeID(len(initial.Members)),
		Members:        slices.Clone(initial.Members),
		Initial:        initial.founders(),
		NotAfterMillis: initial.NotAfterMillis,
	}
}

func (r *Registry) insert(info MemberInfo) {
	at, _ := slices.BinarySearchFunc(r.Members, info.Member, func(m MemberInfo, t Member) int { return m.Member.Compare(t) })
	r.Members = slices.Insert(r.Members, at, info)
}

// retire removes m from the members and remembers it.
func (r *Registry) retire(m Member, s Seat) {
	r.Members = slices.DeleteFunc(r.Members, func(i MemberInfo) bool { return i.Member == m })
	if m.Incarnation == (Incarnation{}) {
		return // an unused NodeID: IsRetired knows it
	}
	if len(r.Retired) == maxRetired {
		r.Retired = slices.Delete(r.Retired, 0, 1)
	}
	r.Retired = append(r.Retired, RetiredMember{Member: m, Seat: s})
}

// consume remembers a used credential until it expires.
func (r *Registry) consume(id CredentialID, expires int64) {
	if len(r.Consumed) == maxConsumed {
		first := slices.MinFunc(r.Consumed, func(a, b Consumed) int { return cmp.Compare(a.ExpiresMillis, b.ExpiresMillis) })
		at := slices.Index(r.Consumed, first)
		r.Consumed = slices.Delete(r.Consumed, at, at+1)
	}
	r.Consumed = append(r.Consumed, Consumed{Credential: id, ExpiresMillis: expires})
}

// prune drops the credentials that have ended by the entry's wall time.
func (r *Registry) prune(wallMillis int64) {
	r.Consumed = slices.DeleteFunc(r.Consumed, func(c Consumed) bool { return c.ExpiresMillis < wallMillis })
}
