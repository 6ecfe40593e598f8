package raft

// AppendInitialConfig appends the body of InitialConfig.
func AppendInitialConfig(dst []byte, c *InitialConfig) []byte {
	return encode(dst, c, (*form).initialConfig)
}

// DecodeInitialConfig decodes all of b. It does not validate the content.
func DecodeInitialConfig(b []byte) (*InitialConfig, error) { return decode(b, (*form).initialConfig) }

func (f *form) initialConfig(c *InitialConfig) {
	f.bytes(c.Domain[:])
	number(f, &c.TokenBase, 8)
	number(f, &c.NotAfterMillis, 8)
	f.bytes(c.Credential[:])
	list(f, &c.Members, f.info)
}

func (f *form) info(m *MemberInfo) {
	f.member(&m.Member)
	number(f, &m.Seat, 1)
	f.flags(&m.Learner)
	f.text(&m.PeerAddr)
	f.text(&m.ClientAddr)
}

// AppendAccepted appends the body of Accepted.
func AppendAccepted(dst []byte, a *Accepted) []byte {
	return encode(dst, a, (*form).accepted)
}

// DecodeAccepted decodes all of b.
func DecodeAccepted(b []byte) (*Accepted, error) { return decode(b, (*form).accepted) }

func (f *form) accepted(a *Accepted) {
	f.bytes(a.Hash[:])
	f.member(&a.Acceptor)
	f.flags(&a.OtherDomain)
	number(f, &a.TokenMark, 8)
}

// AppendSnapshotState appends Raft's part of a snapshot.
func AppendSnapshotState(dst []byte, st *SnapshotState) []byte {
	return encode(dst, st, (*form).snapshotState)
}

// DecodeSnapshotState decodes all of b, and checks that the configuration can be in force.
func DecodeSnapshotState(b []byte) (*SnapshotState, error) { return decode(b, (*form).snapshotState) }

func (f *form) snapshotState(st *SnapshotState) {
	number(f, &st.Index, 8)
	number(f, &st.Term, 8)
	number(f, &st.ConfigIndex, 8)
	f.configuration(&st.Configuration)
	f.require(st.Configuration.valid() && st.ConfigIndex <= st.Index)
	f.registry(&st.Registry)
}

func (f *form) configuration(c *Configuration) {
	list(f, &c.Voters, f.member)
	list(f, &c.Next, f.member)
}

func (f *form) registry(r *Registry) {
	replacement, roster := r.Replacement != nil, !r.Roster.IsZero()
	f.bytes(r.Domain[:])
	number(f, &r.Issued, 4)
	f.flags(&r.Bootstrapped, &r.Open, &r.Burned, &r.AfterLoss, &replacement, &roster)
	number(f, &r.TokenBase, 8)
	number(f, &r.NotAfterMillis, 8)
	number(f, &r.BootstrapIndex, 8)
	list(f, &r.Initial, f.member)
	list(f, &r.Members, f.info)
	list(f, &r.Retired, func(m *RetiredMember) {
		f.member(&m.Member)
		number(f, &m.Seat, 1)
	})
	list(f, &r.Consumed, func(c *Consumed) {
		f.bytes(c.Credential[:])
		number(f, &c.ExpiresMillis, 8)
	})
	list(f, &r.GivenWay, func(g *GivenWay) {
		number(f, &g.NodeID, 4)
		number(f, &g.Seat, 1)
	})
	f.require(len(r.Retired) <= maxRetired && len(r.Consumed) <= maxConsumed && len(r.GivenWay) <= maxGivenWay)
	if replacement {
		f.replacement(r)
	}
	if roster {
		f.registryRoster(r)
	}
}

func (f *form) replacement(r *Registry) {
	if f.reading {
		r.Replacement = new(Replacement)
	}
	number(f, &r.Replacement.Seat, 1)
	f.flags(&r.Replacement.Joint)
	f.member(&r.Replacement.Predecessor)
	f.member(&r.Replacement.Newcomer)
	number(f, &r.Replacement.ExpiresMillis, 8)
	f.text(&r.Replacement.PeerAddr)
}
