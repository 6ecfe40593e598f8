// Package failure has the errors that several parts of the Go client share.
package failure

import "errors"

// The kinds of errors. Package client exports them, and says what each one means.
var (
	ErrTimeout       = errors.New("not granted within the wait: the key is held by somebody else")
	ErrBusy          = errors.New("busy")
	ErrIndeterminate = errors.New("indeterminate")
	ErrNotHeld       = error(&lockLoss{"not held: the lease ended, or the lock was released before, perhaps by force"})
	ErrUnconfirmed   = errors.New("release not confirmed: the lock is free at the end of its lease at the latest")
	ErrClosed        = errors.New("broker is closed")
	ErrInvalid       = errors.New("invalid")
	ErrAuth          = errors.New("authentication failed")
)

func kinds() []error {
	return []error{ErrTimeout, ErrBusy, ErrIndeterminate, ErrNotHeld, ErrUnconfirmed, ErrClosed, ErrInvalid, ErrAuth}
}

// Why the context of a lock or a lead has ended. Package client exports these too.
var (
	ErrLeaseEnded = error(&lockLoss{"lease ended"})
	ErrReleased   = errors.New("lock was released")
	ErrLeadLost   = errors.New("the lead was lost")
)

// ErrLockLost is never returned. ErrLeaseEnded and ErrNotHeld match it.
var ErrLockLost = errors.New("the lock was lost")

// lockLoss is the type of the two errors that match ErrLockLost.
type lockLoss struct{ text string }

func (l *lockLoss) Error() string        { return l.text }
func (l *lockLoss) Is(target error) bool { return target == ErrLockLost }

// ErrLateGrant is the cause when the lease was nearly over before the grant reached its caller.
var ErrLateGrant = errors.New("the grant came too late to be used, and was given back")

// ErrPerhapsTLS is the advice for a server that says nothing in plaintext.
var ErrPerhapsTLS = errors.New(
	"is it the client port? if the server speaks TLS, set TLS: TICKETING_TLS_CA, --tls-ca or Config.TLS")
