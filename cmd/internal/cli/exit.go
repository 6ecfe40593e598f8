package cli

import (
	"errors"
	"fmt"
	"slices"
)

// Exit codes, after sysexits.h where it has one. docs/reference/reference.md lists them.
const (
	ExitOK            = 0
	ExitNegative      = 1  // The answer is negative, or a start has failed.
	ExitUsage         = 64 // The command line is wrong.
	ExitUnreachable   = 69 // No server can be reached, or none of them leads.
	ExitLeaseOver     = 70 // The lease of `lock` ran out, and the command was ended.
	ExitNotGranted    = 75 // The wait timed out, or a busy server refused.
	ExitIndeterminate = 76 // The outcome is unknown, or a release is not confirmed.
	ExitAuth          = 77 // Authentication has failed, or a certificate was refused.
	ExitConfig        = 78 // The environment or a file is wrong.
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
