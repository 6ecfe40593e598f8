package lock

// Holder is the present grant of a key. The zero value says that the key is not held.
type Holder struct {
	Owner, Token uint64
	Session      Session // The grant went to this session, which may be closed. It is 0 if this node gave it to nobody.
}

// Holder returns who holds key. It changes nothing, so a Sink may call it.
func (m *Manager) Holder(key []byte) Holder {
	id := m.table.find(m.table.hash(key), key)
	if id == 0 {
		return Holder{}
	}
	r := m.records.at(id)
	if r.flags&held == 0 {
		return Holder{}
	}
	return Holder{Owner: r.owner, Token: r.token, Session: r.session}
}
