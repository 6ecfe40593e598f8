package cli

import (
	"errors"
	"fmt"
	"slices"
)

// Exit codes, after sysexits.h where it has one. docs/reference/reference.md lists them.
const (
	ExitOK            = 0
	ExitNegative      = 1  // a negative answer, or a start that failed
	ExitUsage         = 64 // the command line is wrong
	ExitUnreachable   = 69 // no server reachable, or none that leads
	ExitLeaseOver     = 70 // lock: the lease ran out and the command was ended
	ExitNotGranted    = 75 // timed out, or refused by a server that is busy
	ExitIndeterminate = 76 // the outcome is unknown, or a release unconfirmed
	ExitAuth          = 77 // authentication or certificate
	ExitConfig        = 78 // environment or files
	ExitNotExecutable = 126
	ExitNotFound      = 127
)

// exitError is an error with its exit code. If it says nothing, nothing is printed: the code is the answer.
type exitError struct {
	error
	code int
}

func (e *exitError) Unwrap() error { return e.error }

// WithExit gives an error its exit code. nil stays nil.
func WithExit(code int, err error) error {
	if err == nil {
		return nil
	}
	return &exitError{err, code}
}

// ExitWith is a plain exit code as an error.
func ExitWith(code int) error {
	if code == ExitOK {
		return nil
	}
	return &exitError{errors.New(""), code}
}

// UsageError returns a formatted error with the exit code ExitUsage.
func UsageError(format string, args ...any) error {
	return WithExit(ExitUsage, fmt.Errorf(format, args...))
}

// ExitCodeOr returns the exit code that err was given, or else the fallback. For nil it returns ExitOK.
func ExitCodeOr(err error, fallback int) int {
	var known *exitError
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &known):
		return known.code
	}
	return fallback
}

// IsAny reports whether err matches one of targets, as errors.Is does.
func IsAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}
