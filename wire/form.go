package wire

import "encoding/binary"

// A Form is written or read by the same function, so that each layout of what nodes say to each other stands in one
// place. Numbers are big-endian.
type Form struct {
	// Reading says that the values are read from Data. Otherwise they are appended to it.
	Reading bool
	// Data is what has been written, or what is left to read.
	Data []byte
	// Bad says that what has been read does not decode. It is never set while writing.
	Bad bool
}

// IsWhole reports whether all of the input has been read, and has decoded.
func (f *Form) IsWhole() bool { return !f.Bad && len(f.Data) == 0 }

// Require says that what has been read is right only if ok.
func (f *Form) Require(ok bool) {
	if f.Reading && !ok {
		f.Bad = true
	}
}

// Bytes writes or reads exactly len(b) bytes.
func (f *Form) Bytes(b []byte) {
	if f.Reading {
		copy(b, f.take(len(b)))
	} else {
		f.Data = append(f.Data, b...)
	}
}

// Values writes or reads values of a fixed size, which are pointers, or slices of the right length. It may allocate,
// so the messages of Raft use Number instead.
func (f *Form) Values(values ...any) {
	for _, v := range values {
		if !f.Reading {
			f.Data, _ = binary.Append(f.Data, binary.BigEndian, v)
			continue
		}
		size, err := binary.Decode(f.Data, binary.BigEndian, v)
		f.Require(err == nil)
		f.Data = f.Data[size:]
	}
}

// Flags writes or reads the bits of one byte, from the lowest on. The other bits, and those that are nil, must be 0.
func (f *Form) Flags(flags ...*bool) {
	var bits uint8
	for i, set := range flags {
		if set != nil && *set {
			bits |= 1 << i
		}
	}
	Number(f, &bits, 1)
	for i, set := range flags {
		if set != nil && f.Reading {
			*set = bits&(1<<i) != 0
			bits &^= 1 << i
		}
	}
	f.Require(bits == 0)
}

// Number writes or reads a number of 1 to 8 bytes.
func Number[T ~uint8 | ~uint32 | ~uint64 | ~int64](f *Form, v *T, size int) {
	if !f.Reading {
		f.Data = binary.BigEndian.AppendUint64(f.Data, uint64(*v)<<(64-8*size))[:len(f.Data)+size]
		return
	}
	var b [8]byte
	copy(b[8-size:], f.take(size))
	*v = T(binary.BigEndian.Uint64(b[:]))
}

// Text writes or reads a text after its length, which has 1 to 4 bytes. A text is cut to what that length can say.
// Bytes that are read alias the input.
func Text[T string | []byte](f *Form, v *T, lengthSize int) {
	length := min(uint64(len(*v)), 1<<(8*lengthSize)-1)
	Number(f, &length, lengthSize)
	switch {
	case !f.Reading:
		f.Data = append(f.Data, (*v)[:length]...)
	case length > uint64(len(f.Data)):
		f.Bad = true
	default:
		*v = T(f.take(int(length)))
	}
}

// List writes or reads a count of one byte, and then has element write or read each element.
func List[T any](f *Form, list *[]T, element func(*T)) {
	count := uint8(len(*list))
	Number(f, &count, 1)
	if f.Reading {
		*list = nil
	}
	for i := 0; i < int(count) && !f.Bad; i++ {
		if f.Reading {
			*list = append(*list, *new(T))
		}
		element(&(*list)[i])
	}
}

// take reads the next size bytes. It returns nil if fewer are left.
func (f *Form) take(size int) []byte {
	if size > len(f.Data) {
		f.Bad = true
		return nil
	}
	taken := f.Data[:size]
	f.Data = f.Data[size:]
	return taken
}

// write returns dst with what fill writes.
func write(dst []byte, fill func(*Form)) []byte {
	f := Form{Data: dst}
	fill(&f)
	return f.Data
}

// read has fill read b up to a proof of so many bytes. It returns what the proof covers, and the proof. Both alias b.
// The error is PeerMalformed.
func read(b []byte, proofSize int, fill func(*Form)) (covered, proof []byte, err error) {
	f := Form{Reading: true, Data: b}
	fill(&f)
	if f.Bad || len(f.Data) != proofSize {
		return nil, nil, PeerMalformed
	}
	return b[:len(b)-proofSize], f.Data, nil
}
