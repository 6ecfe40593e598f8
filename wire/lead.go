package wire

import "strconv"

// The leases of a lead, in milliseconds. Clients build a lead from two keys, by the rule in
// docs/internals/protocol-lead.md. A server tells a leader from the candidates by its lease, and only orders them.
const (
	// CandidateLeaseMillis is the lease that a candidate asks for. Only a leader holds a key for longer.
	CandidateLeaseMillis = 1000
	// MinLeadLeaseMillis is the shortest lease that a leader may ask for.
	MinLeadLeaseMillis = 3000
)

// LeadKey returns one of the two keys of the lead called name. The index is 0 or 1. The key is valid only if it has
// at most MaxKey bytes, which leaves 121 bytes for the name.
func LeadKey(name string, index int) string {
	return name + "#lead." + strconv.Itoa(index)
}
