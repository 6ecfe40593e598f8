//go:build unix && !linux

package servercmd

import (
	"errors"
	"net"
)

// canReload says that this system has no systemd, so that the functions below are never called.
const canReload = false

func exchangeFolders(_, _ string) error { return errors.ErrUnsupported }

func dialWithoutLink(string) (*net.UnixConn, error) { return nil, errors.ErrUnsupported }

func peerOf(*net.UnixConn) (process, error) { return process{}, errors.ErrUnsupported }
