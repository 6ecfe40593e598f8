package tlsconf

// This file keeps the names that programs written against commit 26a69c2 use.

import "time"

// NotAfter returns when the server's own certificate expires. Validity also counts intermediates and client CAs.
func (r *Reloader) NotAfter() time.Time { return r.current.Load().tls.Certificates[0].Leaf.NotAfter }

// TellDates calls OnDates with what Dates says, if anything, even if OnDates has been told so before.
func (r *Reloader) TellDates() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.told = ""
	r.tellDates()
}
