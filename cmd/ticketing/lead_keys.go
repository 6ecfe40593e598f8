package main

import "time"

// minLeadLease is the shortest lease of a lead: see docs/protocol-lead.md.
const minLeadLease = 3 * time.Second
