// Package listen opens a server's ports, and says what to do if that fails.
package listen

import (
	"errors"
	"fmt"
	"net"
	"syscall"
)

// FirstByteOfTLS begins every TLS connection, and no plaintext connection to any of the ports.
const FirstByteOfTLS = 0x16

// TCP listens on address, which is the value of the named variable.
func TCP(variable, address string) (net.Listener, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listening on %s=%s: %w; %s", variable, address, err, advice(err))
	}
	return l, nil
}

func advice(err error) string {
	const retry = "If it only comes later, as at boot, start the server again then; the systemd unit keeps trying"
	var lookup *net.DNSError
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return "stop what uses the port, or choose another"
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return "this machine does not have that address. Use one that it has, or 0.0.0.0 for all. " + retry
	case errors.As(err, &lookup):
		return "that name does not resolve. Use an address, or 0.0.0.0 for all. " + retry
	case errors.Is(err, syscall.EACCES):
		return "a port below 1024 needs a privilege, so choose a higher one"
	}
	return "choose another address"
}
