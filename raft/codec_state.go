package raft

import "ticketing.internal/wire"

// AppendInitialConfig appends the body of InitialConfig.
func AppendInitialConfig(dst []byte, c *InitialConfig) []byte {
	return encode(dst, c, (*form).initialConfig)
}

// DecodeInitialConfig decodes all of b. It does not validate the content.
func DecodeInitialConfig(b []byte) (*InitialConfig, error) { return decode(b, (*form).initialConfig) }

func (f *form) initialConfig(c *InitialConfig) {
	f.Bytes(c.Domain[:])
	wire.Number(&f.Form, &c.TokenBase, 8)
	wire.Number(&f.Form, &c.NotAfterMillis, 8)
	f.Bytes(c.Credential[:])
	wire.List(&f.Form, &c.Members, f.info)
}

func (f *form) info(m *MemberInfo) {
	f.member(&m.Member)
	wire.Number(&f.Form, &m.Seat, 1)
	f.Flags(&m.Learner)
	wire.Text(&f.Form, &m.PeerAddr, 1)
	wire.Text(&f.Form, &m.ClientAddr, 1)
}

// AppendAccepted appends the body of Accepted.
func AppendAccepted(dst []byte, a *Accepted) []byte {
	return encode(dst, a, (*form).accepted)
}

// DecodeAccepted decodes all of b.
func DecodeAccepted(b []byte) (*Accepted, error) { return decode(b, (*form).accepted) }

func (f *form) accepted(a *Accepted) {
	f.Bytes(a.Hash[:])
	f.member(&a.Acceptor)
	f.Flags(&a.OtherDomain)
	wire.Number(&f.Form, &a.TokenMark, 8)
}

// AppendSnapshotState appends Raft's part of a snapshot.
func AppendSnapshotState(dst []byte, st *SnapshotState) []byte {
	return encode(dst, st, (*form).snapshotState)
}

// DecodeSnapshotState decodes all of b, and checks that the configuration can be in force.
func DecodeSnapshotState(b []byte) (*SnapshotState, error) { return decode(b, (*form).snapshotState) }

func (f *form) snapshotState(st *SnapshotState) {
	wire.Number(&f.Form, &st.Index, 8)
	wire.Number(&f.Form, &st.Term, 8)
	wire.Number(&f.Form, &st.ConfigIndex, 8)
	f.configuration(&st.Configuration)
	f.Require(st.Configuration.valid() && st.ConfigIndex <= st.Index)
	f.registry(&st.Registry)
}

func (f *form) configuration(c *Configuration) {
	wire.List(&f.Form, &c.Voters, f.member)
	wire.List(&f.Form, &c.Next, f.member)
}

func (f *form) registry(r *Registry) {
	replacement, roster := r.Replacement != nil, !r.Roster.IsZero()
	f.Bytes(r.Domain[:])
	wire.Number(&f.Form, &r.Issued, 4)
	f.Flags(&r.Bootstrapped, &r.Open, &r.Burned, &r.AfterLoss, &replacement, &roster)
	wire.Number(&f.Form, &r.TokenBase, 8)
	wire.Number(&f.Form, &r.NotAfterMillis, 8)
	wire.Number(&f.Form, &r.BootstrapIndex, 8)
	wire.List(&f.Form, &r.Initial, f.member)
	wire.List(&f.Form, &r.Members, f.info)
	wire.List(&f.Form, &r.Retired, func(m *RetiredMember) {
		f.member(&m.Member)
		wire.Number(&f.Form, &m.Seat, 1)
	})
	wire.List(&f.Form, &r.Consumed, func(c *Consumed) {
		f.Bytes(c.Credential[:])
		wire.Number(&f.Form, &c.ExpiresMillis, 8)
	})
	wire.List(&f.Form, &r.GivenWay, func(g *GivenWay) {
		wire.Number(&f.Form, &g.NodeID, 4)
		wire.Number(&f.Form, &g.Seat, 1)
	})
	f.Require(len(r.Retired) <= maxRetired && len(r.Consumed) <= maxConsumed && len(r.GivenWay) <= maxGivenWay)
	if replacement {
		f.replacement(r)
	}
	if roster {
		f.registryRoster(r)
	}
}

func (f *form) replacement(r *Registry) {
	if f.Reading {
		r.Replacement = new(Replacement)
	}
	wire.Number(&f.Form, &r.Replacement.Seat, 1)
	f.Flags(&r.Replacement.Joint)
	f.member(&r.Replacement.Predecessor)
	f.member(&r.Replacement.Newcomer)
	wire.Number(&f.Form, &r.Replacement.ExpiresMillis, 8)
	wire.Text(&f.Form, &r.Replacement.PeerAddr, 1)
}
