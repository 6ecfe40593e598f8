package raft

import (
	"fmt"

	"ticketing.internal/wire"
)

// A form has a method for each layout, which both writes and reads it.
type form struct{ wire.Form }

// encode returns dst with v, which has the layout that fill knows.
func encode[T any](dst []byte, v *T, fill func(*form, *T)) []byte {
	f := form{wire.Form{Data: dst}}
	fill(&f, v)
	return f.Data
}

// decode reads all of b. The error is ErrMalformed.
func decode[T any](b []byte, fill func(*form, *T)) (*T, error) {
	f, v := form{wire.Form{Reading: true, Data: b}}, new(T)
	fill(&f, v)
	if !f.IsWhole() {
		return nil, fmt.Errorf("%w: %d bytes are no %T", ErrMalformed, len(b), *v)
	}
	return v, nil
}

func (f *form) member(m *Member) {
	wire.Number(&f.Form, &m.NodeID, 4)
	f.Bytes(m.Incarnation[:])
}
