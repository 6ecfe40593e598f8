package main

import (
	"strings"
	"time"

	"ticketing.internal/wire"
)

// The numbers of docs/protocol-lead.md.
const (
	minLeadLease   = 3 * time.Second
	candidateLease = time.Second // Only a leader holds a key for longer.
	maxLeadName    = wire.MaxKey - len("#lead.0")
)

// leadKeys returns the two keys of a lead.
func leadKeys(name string) [2]string { return [2]string{name + "#lead.0", name + "#lead.1"} }

// leadName returns the name of the lead that key belongs to.
func leadName(key string) (name string, ok bool) {
	if name, ok = strings.CutSuffix(key, "#lead.0"); !ok {
		name, ok = strings.CutSuffix(key, "#lead.1")
	}
	return name, ok && name != ""
}

// checkLeadName refuses what cannot be the name of a lead. role is what the usage line calls it.
func checkLeadName(role, name string) error {
	switch {
	case len(name) > maxLeadName:
		return usageError("%s has %d bytes, and a lead allows %d: shorten it", role, len(name), maxLeadName)
	case !wire.ValidKey([]byte(name)):
		return usageError("%s %q: %s", role, name, wire.InvalidKey.Error())
	}
	return nil
}
