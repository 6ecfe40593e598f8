package interop

import (
	"sync"
	"time"

	"ticketing.internal/wire"
)

// These checks apply to every connection of every case.

// drawn has all owners and nonces that clients have sent. A fixed seed shows only in the second process.
var drawn sync.Map

// check judges a request by what was asked before.
func (c *visitor) check(r *wire.Request) {
	switch r.Op {
	case wire.OpAcquire, wire.OpLead:
		c.checkAcquire(r)
	case wire.OpExtend:
		c.checkExtension(r)
	default:
		c.checkRelease(r)
	}
}

func (c *visitor) checkExtension(r *wire.Request) {
	tr := c.host.trial
	tr.mu.Lock()
	tr.extensionOwners[r.Owner] = true
	key := tr.owners[r.Token]
	tr.mu.Unlock()
	_, known := drawn.LoadOrStore(r.Owner, true)
	f, allowed := wire.CheckAcquire(r)
	switch {
	case !allowed:
		tr.fault("the client sends an X that is not allowed: %v", f)
	case known:
		tr.fault("the client sends an X whose own owner is not new")
	case key != string(r.Key):
		tr.fault("the client extends %q, and does not name the owner of that lead", r.Key)
	}
}

func (c *visitor) checkAcquire(r *wire.Request) {
	tr, key := c.host.trial, string(r.Key)
	tr.mu.Lock()
	lost := tr.lost[key]
	_, again := tr.owners[r.Owner]
	tr.owners[r.Owner], c.waiting[r.Owner] = key, key
	tr.mu.Unlock()
	_, known := drawn.LoadOrStore(r.Owner, true)
	f, allowed := wire.CheckAcquire(r)
	switch {
	case !allowed:
		tr.fault("the client sends an acquire that is not allowed: %v", f)
	case again:
		tr.fault("the client sends an acquire of %q twice", key)
	case known:
		tr.fault("the client's owners are not random: another process has used the same one")
	case lost != 0:
		tr.fault("the client asks for %q again and has not recalled an acquire that may have been granted", key)
	}
}

func (c *visitor) checkRelease(r *wire.Request) {
	tr, key := c.host.trial, string(r.Key)
	tr.mu.Lock()
	if !isWithdrawal(r) {
		tr.recalled[r.Owner] = true
		if r.Owner == tr.lost[key] {
			delete(tr.lost, key)
		}
	}
	asked, known := tr.owners[r.Owner] // The acquire may have been lost before it was read.
	_, waitsHere := c.waiting[r.Owner]
	token, ofExtension := tr.tokens[r.Owner], tr.extensionOwners[r.Owner]
	tr.mu.Unlock()
	c.releasesAtClose = c.releasesAtClose || isReleaseAtClose(r)
	switch {
	case ofExtension:
		tr.fault("the client withdraws or recalls an X")
	case known && asked != key:
		tr.fault("the client releases %q with the owner of %q", key, asked)
	case isWithdrawal(r):
	case waitsHere:
		tr.fault("the client recalls an acquire on the connection where it waits; withdraw it instead")
	case !isRecall(r) && r.Token != token:
		tr.fault("the client releases %q with a token that this owner was not granted", key)
	}
}

// checkReset judges a connection that has ended with acquires in flight. A client that discards its unsent bytes
// resets the connection, and then a write fails. After an orderly close, the first write still succeeds.
func (c *visitor) checkReset() {
	if _, err := c.raw.Write(nil); err != nil {
		return // The host has closed it, or the reset has come already.
	}
	c.host.pause(2 * time.Second) // The client may shut its socket down before it closes it.
	if _, err := c.raw.Write([]byte{0}); err == nil {
		c.host.fault("the client closes a connection with acquires in flight, and does not discard its unsent bytes " +
			"(SO_LINGER with a time of 0)")
	}
}
