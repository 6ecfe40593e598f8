package route

import (
	"slices"
	"time"
)

// Pick returns the route for the next request, or nil if there is none, or none with room for an acquire. The request
// joins the batch of the one before if that is about to be written, because fewer writes cost both ends less.
func (r *Router) Pick(forAcquire bool, now time.Duration) *Link {
	if len(r.routes) > 0 {
		if l := r.routes[r.next%len(r.routes)]; l.Conn.Gathering() && !l.Conn.Full() {
			return l
		}
	}
	return r.PickNext(forAcquire, now)
}

// PickNext is Pick that always moves on to the next route. It prefers routes that are not stuck.
func (r *Router) PickNext(forAcquire bool, now time.Duration) (best *Link) {
	for range r.routes {
		r.next++
		l := r.routes[r.next%len(r.routes)]
		switch {
		case forAcquire && l.Conn.Full():
		case !l.Conn.Stuck(now):
			return l
		case best == nil:
			best = l
		}
	}
	return best
}

// PickInOrder returns the route for acquires that must not overtake each other. That is the oldest one, also while it
// is stuck, unless its address is that of the node which has just refused the acquire. There must be a route.
func (r *Router) PickInOrder(refuser string) *Link {
	for _, l := range r.routes {
		if l.Peer.Addr != refuser {
			return l
		}
	}
	return r.routes[0]
}

// ServesBeside reports whether a node at another address than addr gets requests.
func (r *Router) ServesBeside(addr string) bool {
	return slices.ContainsFunc(r.routes, func(l *Link) bool { return l.Peer.Addr != addr })
}
