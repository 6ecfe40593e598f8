package wire

// A mark says that the job of a round has ended. docs/internals/protocol-once.md has the rule.
const (
	// MaxMarkMillis is how long a mark lasts at most. These 24 days fit into the 31 bits of a lease in a snapshot.
	MaxMarkMillis = 24 * 24 * 3_600_000

	// markAfterRoundMillis is by how much a mark is longer than its round. That covers clocks that differ, and makes
	// each mark longer than any lease.
	markAfterRoundMillis = 5 * 60_000
)

// MarkMillis returns the lease with which a client asks for the mark of a round of that length.
func MarkMillis(roundMillis int64) uint32 {
	return uint32(min(max(roundMillis, 0)+markAfterRoundMillis, MaxMarkMillis))
}

// IsMark reports whether a lease of that length is a mark.
func IsMark(leaseMillis uint32) bool { return leaseMillis > MaxLeaseMillis }

// AsksForMark reports whether r is an extension that turns its lead into a mark.
func (r *Request) AsksForMark() bool {
	return r.Op == OpExtend && IsMark(r.Lease) && r.Lease <= MaxMarkMillis
}
