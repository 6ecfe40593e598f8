package nodes

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

func addresses(text string) (list []netip.Addr) {
	for word := range strings.FieldsSeq(text) {
		list = append(list, netip.MustParseAddr(word))
	}
	return list
}

func TestWhichHostIsThisMachine(t *testing.T) {
	names := map[string]string{
		"here": "::ffff:10.0.0.2", "six": "fd00::9 fd00::2", "there": "10.0.0.3", "blocked": "127.0.0.1",
		"db": "127.0.1.1", "db.one": "127.0.1.1", "db.one.": "::1", "db.two": "127.0.0.1",
	}
	m := Machine{
		Name:      func() (string, error) { return "db.one", nil },
		Addresses: func() ([]netip.Addr, error) { return addresses("127.0.0.1 ::1 10.0.0.2 fd00::2 fe80::2"), nil },
		LookUp: func(ctx context.Context, _, host string) ([]netip.Addr, error) {
			if host == "slow" {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			if found := names[strings.ToLower(host)]; found != "" {
				return addresses(found), nil
			}
			return nil, &net.DNSError{IsNotFound: true}
		},
	}
	for hosts, want := range map[string]string{
		"10.0.0.1,10.0.0.2,10.0.0.3":    "[2]",
		"fe80::1%eth0,a,fe80::2%eth0":   "[3]",
		"unknown,slow,here":             "[3]",
		"there,six,blocked":             "[2]",
		"DB,there,blocked":              "[1]",
		"db.two,db.one,there":           "[2]",
		"db.two,there,db.one.":          "[3]",
		"here,there,10.0.0.2:6325":      "[1 3]",
		"127.0.0.1,127.0.0.2,localhost": "[1 2 3]",
		"10.0.0.1,a,b":                  "no interface has 10.0.0.1; the name a is unknown",
		"there,a,b":                     "there is 10.0.0.3, which no interface has",
		"a,blocked,b":                   `blocked is a loopback address, but this machine's name is "db.one"`,
		"a,b,slow":                      "the name slow cannot be looked up",
	} {
		synctest.Test(t, func(t *testing.T) {
			list, err := Parse(hosts)
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), BriefSearch)
			defer cancel()
			seats, err := m.Seats(ctx, list)
			if got := fmt.Sprint(seats, err); !strings.Contains(got, want) || (err == nil) != (len(seats) > 0) {
				t.Errorf("%s: %s, want %s", hosts, got, want)
			}
			if err == nil && ctx.Err() != nil {
				t.Errorf("%s: a match has waited for the limit", hosts)
			}
		})
	}
}

func TestAddressesWithoutNetlink(t *testing.T) {
	const fibTrie = `Local:
  +-- 0.0.0.0/0 3 0 5
     |-- 0.0.0.0
        /0 universe UNICAST
     +-- 10.0.0.0/24 2 0 2
           |-- 10.0.0.0
              /24 link UNICAST
           |-- 10.0.0.2
              /32 host LOCAL
           |-- 10.0.0.7
              /32 link UNICAST
        |-- 10.0.0.255
           /32 link BROADCAST
           |-- 127.0.0.0
              /8 host LOCAL
`
	const ifInet6 = "fd000000000000000000000000000002 02 40 00 80     eth0\n"
	got := append(readLocalRoutes(strings.NewReader(fibTrie)), readIPv6Addresses(strings.NewReader(ifInet6))...)
	if want := addresses("10.0.0.2 fd00::2"); !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if own := addressesInProc(); runtime.GOOS == "linux" && !slices.Contains(own, netip.MustParseAddr("127.0.0.1")) {
		t.Errorf("/proc/net has only %v", own)
	}
}
