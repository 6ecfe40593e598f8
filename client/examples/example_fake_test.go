package examples

import "context"

// lockFunc is what your code takes in place of a Broker. In production, it calls Broker.Do, and gives work the fencing
// token.
type lockFunc func(ctx context.Context, key string, work func(context.Context, uint64) error) error

// fakeLock runs the work, or refuses with an error such as client.ErrTimeout. It excludes nobody.
func fakeLock(token uint64, refusal error) lockFunc {
	return func(ctx context.Context, _ string, work func(context.Context, uint64) error) error {
		if refusal != nil {
			return refusal
		}
		return work(ctx, token)
	}
}
