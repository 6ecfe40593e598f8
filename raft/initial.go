package raft

import (
	"crypto/sha256"
	"slices"
)

// InitialConfig names the first voters of a domain, pair by pair. It is made once, by the founder in the lowest seat.
type InitialConfig struct {
	Domain Domain
	// TokenBase, NotAfterMillis (Unix milliseconds) and Credential are the bootstrap credential's.
	TokenBase      uint64
	NotAfterMillis int64
	Credential     CredentialID
	Members        []MemberInfo // by seat: seat i+1 at index i, with that number as its NodeID
}

// valid reports whether a domain can begin with c: with 3 or 5 seats in order, each of which has an address and an incarnation of its own.
func (c *InitialConfig) valid() bool {
	for i, m := range c.Members {
		shares := func(o MemberInfo) bool {
			return o.PeerAddr == m.PeerAddr || o.Member.Incarnation == m.Member.Incarnation
		}
		if int(m.Seat) != i+1 || int(m.Member.NodeID) != i+1 || m.Member.Incarnation == (Incarnation{}) || m.Learner ||
			m.PeerAddr == "" || len(m.PeerAddr) > MaxAddr || len(m.ClientAddr) > MaxAddr || slices.ContainsFunc(c.Members[:i], shares) {
			return false
		}
	}
	return ValidSize(len(c.Members))
}

// find returns m's row, or nil.
func (c *InitialConfig) find(m Member) *MemberInfo {
	return find(c.Members, func(i *MemberInfo) bool { return i.Member == m })
}

// Hash is the SHA-256 of c's encoding.
func (c *InitialConfig) Hash() [32]byte { return sha256.Sum256(AppendInitialConfig(nil, c)) }

// configuration returns the voters.
func (c *InitialConfig) configuration() Configuration {
	var conf Configuration
	for i := range c.Members {
		conf.Voters = append(conf.Voters, c.Members[i].Member)
	}
	return conf
}

// vacantIncarnation is the incarnation of the voter in a seat that a successor opens without. No process has it, so
// the voter never answers, and it is replaced like one that has ended.
func (c *InitialConfig) vacantIncarnation(s Seat) Incarnation {
	sum := sha256.Sum256(append([]byte{byte(s)}, c.Domain[:]...))
	return Incarnation(sum[:len(Incarnation{})])
}

func (c *InitialConfig) isVacant(m MemberInfo) bool {
	return m.Member.Incarnation == c.vacantIncarnation(m.Seat)
}

// founders returns the voters that are processes.
func (c *InitialConfig) founders() (founders []Member) {
	for _, m := range c.Members {
		if !c.isVacant(m) {
			founders = append(founders, m.Member)
		}
	}
	return founders
}
