package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"ticketing.internal/auth"
	"ticketing.internal/wire"
)

const defaultPeerPort = "5325"

// SplitAddress takes host:port apart. host is empty, an IP address or a name. An error says what is allowed.
func SplitAddress(address string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(address)
	n, portErr := strconv.ParseUint(text, 10, 16)
	if err != nil || portErr != nil || !validHost(host) {
		return "", 0, errors.New("use host:port, such as 127.0.0.1:5225, [::1]:5225 or :5225")
	}
	return host, int(n), nil
}

func validHost(host string) bool {
	const inNames = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"
	_, err := netip.ParseAddr(host)
	return err == nil || len(host) <= 253 && strings.Trim(host, inNames) == ""
}

// CheckDialAddress says what is allowed instead of address, if others cannot connect to it.
func CheckDialAddress(address string) error {
	host, port, err := SplitAddress(address)
	switch {
	case err != nil || port == 0:
		return errors.New("use host:port, with a port from 1 to 65535")
	case isWildcard(host):
		return errors.New("use host:port, with a host that other machines can reach, not a wildcard")
	case len(address) > wire.MaxText:
		return fmt.Errorf("use at most %d bytes", wire.MaxText)
	}
	_, err = auth.ParseAddress(address, "") // Clients must accept it too.
	return err
}

// ParsePeers returns the addresses of peer ports in a list, each with a port: 5325 if it has none.
func ParsePeers(list string) ([]string, error) {
	addresses, err := auth.ParseAddresses(list, defaultPeerPort)
	for _, address := range addresses {
		err = cmp.Or(err, CheckDialAddress(address))
	}
	return addresses, err
}

// IsLoopback reports whether what listens on host is reached from this machine alone. A name other than localhost may mean
// anything.
func IsLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && ip.Unmap().IsLoopback()
}

// isWildcard reports whether host stands for every address of the machine.
func isWildcard(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || err == nil && ip.Unmap().IsUnspecified()
}

// exposed reports whether address is reached from other machines.
func exposed(address string) bool {
	host, _, err := SplitAddress(address)
	return err == nil && !IsLoopback(host)
}
