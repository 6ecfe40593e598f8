package nodes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	// BriefSearch is how long a command waits for the names. A resolver asks its second server after 5 s.
	BriefSearch = 7 * time.Second
	// afterMatch is how long the other lookups may still take when one host has turned out to be this machine.
	afterMatch = time.Second
)

// Machine is what decides whether a host is this machine. Trying to bind would not tell, because that succeeds for
// every address under ip_nonlocal_bind.
type Machine struct {
	Name      func() (string, error)
	Addresses func() ([]netip.Addr, error) // Addresses returns the addresses of the machine's interfaces.
	LookUp    func(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// ThisMachine returns the machine on which this process runs.
func ThisMachine() Machine {
	return Machine{Name: os.Hostname, Addresses: interfaceAddresses, LookUp: net.DefaultResolver.LookupNetIP}
}

// Seats returns the seats of the hosts that are this machine, in their order. If there is none, the error says what was
// found instead, and a later call may succeed. A lookup that fails does not count against another host that matches.
func (m Machine) Seats(ctx context.Context, list []Node) (seats []int, err error) {
	own, err := m.Addresses()
	if err != nil {
		return nil, fmt.Errorf("reading the addresses of this machine, to find it in %s: %w", Variable, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	whyNot := make([]error, len(list))
	ended := make(chan int)
	for i, node := range list {
		go func() {
			whyNot[i] = m.checkHost(ctx, node.Host, own)
			ended <- i
		}()
	}
	for range list {
		if i := <-ended; whyNot[i] == nil {
			seats = append(seats, i+1)
			time.AfterFunc(afterMatch, cancel)
		}
	}
	if len(seats) > 0 {
		slices.Sort(seats)
		return seats, nil
	}
	var found []string
	for _, why := range whyNot {
		found = append(found, why.Error())
	}
	return nil, fmt.Errorf("no host of %s is this machine (%s)", Variable, strings.Join(found, "; "))
}

// checkHost returns nil if host is this machine, whose interfaces have the addresses own. Otherwise it says why not.
func (m Machine) checkHost(ctx context.Context, host string, own []netip.Addr) error {
	if isLoopback(host) { // An interface lists only 127.0.0.1, but 127.0.0.2 is this machine too.
		return nil
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		if slices.Contains(own, plain(ip)) {
			return nil
		}
		return fmt.Errorf("no interface has %s", host)
	}
	found, err := m.LookUp(ctx, "ip", host)
	if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound || err == nil && len(found) == 0 {
		return fmt.Errorf("the name %s is unknown", host)
	}
	if err != nil {
		return fmt.Errorf("the name %s cannot be looked up: %w", host, err)
	}
	for _, ip := range found {
		if !ip.IsLoopback() && slices.Contains(own, plain(ip)) {
			return nil
		}
	}
	if !slices.ContainsFunc(found, netip.Addr.IsLoopback) {
		return fmt.Errorf("%s is %s, which no interface has", host, plain(found[0]))
	}
	name, _ := m.Name() // Without a name, no host is the machine's own.
	if isSameName(host, name) {
		return nil
	}
	return fmt.Errorf("%s is a loopback address, but this machine's name is %q", host, name)
}

// plain returns ip as an interface lists it.
func plain(ip netip.Addr) netip.Addr { return ip.Unmap().WithZone("") }

// isSameName reports whether two host names are equal, or one is the other without its domain. Debian gives a machine
// the short name, and writes both into /etc/hosts.
func isSameName(a, b string) bool {
	shortA, domainA, _ := strings.Cut(strings.TrimSuffix(a, "."), ".")
	shortB, domainB, _ := strings.Cut(strings.TrimSuffix(b, "."), ".")
	return strings.EqualFold(shortA, shortB) && (domainA == "" || domainB == "" || strings.EqualFold(domainA, domainB))
}
