package failure

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// OfContext returns the error of a call that gives up because ctx has ended, after the call had so long. It wraps the
// error of ctx and its cause.
func OfContext(ctx context.Context, had time.Duration) error {
	err, cause := ctx.Err(), context.Cause(ctx)
	if cause == err {
		return InWords(err, had)
	}
	if slices.ContainsFunc(kinds(), func(kind error) bool { return errors.Is(cause, kind) }) {
		cause = otherCall{cause}
	}
	return fmt.Errorf("%w: %w", InWords(err, had), cause)
}

// InWords returns err, which is that of a context. If a deadline has passed, the text says how long there was.
func InWords(err error, had time.Duration) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return overdue(had)
	}
	return err
}

// overdue is a context.DeadlineExceeded that says how long there was.
type overdue time.Duration

func (o overdue) Error() string {
	return fmt.Sprintf("gave up after %v", time.Duration(o).Round(10*time.Millisecond))
}

func (o overdue) Unwrap() error { return context.DeadlineExceeded }

// otherCall is a cause that is itself the error of a call of a client, as when an errgroup cancels its other calls
// after one has timed out. It hides the kind of that error, which says nothing about the call that was cancelled.
type otherCall struct{ error }

func (c otherCall) Is(target error) bool {
	return !slices.Contains(kinds(), target) && errors.Is(c.error, target)
}
