package history

import (
	"context"
	"errors"
	"fmt"

	"ticketing.internal/client"
	"ticketing.internal/wire"
)

// OfReply returns the answer that a frame gives.
func OfReply(r wire.Reply) Answer {
	switch {
	case r.Op == wire.OpGranted:
		return Granted
	case r.Op == wire.OpTimeout:
		return TimedOut
	case r.Op == wire.OpReleased:
		return Released
	case r.Op == wire.OpNotHeld:
		return NotHeld
	case r.Op == wire.OpBusy:
		return Refused
	case r.Op == wire.OpError && wire.Failure(r.Code) == wire.Indeterminate:
		return Unknown
	}
	return Answer(fmt.Sprintf("%v %d %q", r.Op, r.Code, r.Text))
}

// OfError returns the answer that an error of the Go client stands for.
func OfError(err error) Answer {
	switch {
	case errors.Is(err, client.ErrIndeterminate) || errors.Is(err, client.ErrUnconfirmed):
		return Unknown
	case errors.Is(err, client.ErrTimeout):
		return TimedOut
	case errors.Is(err, client.ErrBusy) || errors.Is(err, context.DeadlineExceeded):
		return Refused
	}
	return Answer(err.Error())
}

// OfRelease returns the answer that the result of Ticket.Release stands for. inTime says whether the result came
// before the ticket's deadline.
func OfRelease(err error, inTime bool) Answer {
	switch {
	case errors.Is(err, client.ErrNotHeld) && inTime:
		return NotHeld
	case err == nil || errors.Is(err, client.ErrNotHeld):
		return Gone
	}
	return OfError(err)
}
