package connect

import (
	"context"
	"errors"
	"fmt"

	"ticketing.internal/client"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/server/control"
	"ticketing.internal/tlsconf"
	"ticketing.internal/wire"
)

// ExitCode returns the code that tells a script what err is. It knows the errors of clients and of cluster operators.
func ExitCode(err error) int {
	code := cli.ExitNegative
	switch {
	case cli.IsAny(err, client.ErrAuth, wire.AuthFailed), tlsconf.IsRefusal(err),
		cli.IsAny(err, control.ErrClusterSecret, control.ErrNodesUseTLS, control.ErrPeerCertificate):
		code = cli.ExitAuth
	case cli.IsAny(err, client.ErrIndeterminate, client.ErrUnconfirmed, control.ErrOutcomeUnknown):
		code = cli.ExitIndeterminate
	case cli.IsAny(err, wire.BusyNoLeader, wire.BusyNotLeader):
		code = cli.ExitUnreachable
	case cli.IsAny(err, client.ErrTimeout, client.ErrBusy), errors.As(err, new(wire.Busy)):
		code = cli.ExitNotGranted
	case cli.IsAny(err, client.ErrInvalid, control.ErrUnknownSeat):
		code = cli.ExitUsage
	case cli.IsAny(err, control.ErrNoLeader, control.ErrClusterUnreachable, context.DeadlineExceeded):
		code = cli.ExitUnreachable // Nothing was sent, because no server was serving.
	}
	return cli.ExitCodeOr(err, code)
}

// advice is an error that says itself how to reach the server.
type advice struct{ error }

// Advise returns a formatted error with the exit code ExitUnreachable. Its text must say how to reach the server,
// because JoinUnreachable adds no general advice to it.
func Advise(format string, args ...any) error {
	return cli.WithExit(cli.ExitUnreachable, advice{fmt.Errorf(format, args...)})
}

// JoinUnreachable makes one error of those of all addresses. If all were out of reach it adds what to check; otherwise
// the first other error gives the exit code.
func JoinUnreachable(problems []error, look string) error {
	for _, err := range problems {
		if c := ExitCode(err); c != cli.ExitUnreachable {
			return cli.WithExit(c, errors.Join(problems...))
		}
	}
	all := errors.Join(problems...)
	if errors.As(all, new(advice)) {
		return all
	}
	return cli.WithExit(cli.ExitUnreachable, fmt.Errorf("%w\n%s", all, look))
}
