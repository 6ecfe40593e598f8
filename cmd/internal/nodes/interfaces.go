package nodes

import (
	"bufio"
	"encoding/hex"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
)

// interfaceAddresses returns the addresses of this machine's interfaces. On Linux the usual way needs a netlink socket,
// which the systemd unit does not allow. The files in /proc/net have the same addresses.
func interfaceAddresses() (own []netip.Addr, err error) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		if own := addressesInProc(); len(own) > 0 {
			return own, nil
		}
		return nil, err
	}
	for _, addr := range addrs {
		if prefix, err := netip.ParsePrefix(addr.String()); err == nil {
			own = append(own, plain(prefix.Addr()))
		}
	}
	return own, nil
}

// addressesInProc returns the addresses that /proc/net lists. A kernel without IPv6 has only the first file.
func addressesInProc() (own []netip.Addr) {
	if file, err := os.Open("/proc/self/net/fib_trie"); err == nil {
		defer file.Close()
		own = readLocalRoutes(file)
	}
	if file, err := os.Open("/proc/self/net/if_inet6"); err == nil {
		defer file.Close()
		own = append(own, readIPv6Addresses(file)...)
	}
	return own
}

// readLocalRoutes reads the IPv4 routes. An address of an interface has a line "|-- 10.0.0.1", and among the lines
// that follow it "/32 host LOCAL".
func readLocalRoutes(fibTrie io.Reader) (own []netip.Addr) {
	var leaf netip.Addr
	for lines := bufio.NewScanner(fibTrie); lines.Scan(); {
		line := strings.TrimSpace(lines.Text())
		if text, found := strings.CutPrefix(line, "|-- "); found {
			leaf, _ = netip.ParseAddr(text)
		} else if line == "/32 host LOCAL" && leaf.IsValid() {
			own = append(own, leaf)
		}
	}
	return own
}

// readIPv6Addresses reads lines that each begin with an address in 32 hex digits.
func readIPv6Addresses(ifInet6 io.Reader) (own []netip.Addr) {
	for lines := bufio.NewScanner(ifInet6); lines.Scan(); {
		digits, _, _ := strings.Cut(lines.Text(), " ")
		if bytes, err := hex.DecodeString(digits); err == nil && len(bytes) == net.IPv6len {
			own = append(own, netip.AddrFrom16([net.IPv6len]byte(bytes)))
		}
	}
	return own
}
