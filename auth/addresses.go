package auth

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"
)

// Limits of addresses, in bytes.
const (
	maxAddressList = 16 << 10 // This holds 60 of the longest addresses.
	maxHost        = 253      // This is the limit of DNS. A final dot does not count.
)

const decimalDigits = "0123456789"

var (
	errLongAddresses = fmt.Errorf("it is longer than %d KiB; give only host:port of each server", maxAddressList>>10)
	errNoHost        = errors.New("the host is missing: use host:port")
)

// ParseAddresses returns the addresses in a list as ParseAddress does, at least one. The error names each wrong one.
// The list has at most 16 KiB.
func ParseAddresses(text, defaultPort string) (addresses []string, err error) {
	if len(text) > maxAddressList {
		return nil, errLongAddresses
	}
	var problems []error
	for _, entry := range SplitList(text) {
		address, err := ParseAddress(entry, defaultPort)
		switch {
		case strings.ContainsAny(entry, " \t;\"'"):
			err = errors.New("use host:port, with commas between several, and no spaces, semicolons or quotes in one")
		case strings.Trim(entry, decimalDigits) == "":
			err = fmt.Errorf("the host is missing: use host:port, such as 127.0.0.1:%s", entry)
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%q: %w", ShowAddress(entry), err))
		}
		addresses = append(addresses, address)
	}
	if len(addresses) == 0 {
		return nil, errors.New("there is no address: use host:port, with commas between several")
	}
	if len(problems) > 0 {
		return nil, errors.Join(problems...)
	}
	return addresses, nil
}

// ParseAddress returns an address to dial as host:port, with defaultPort if it has none. An error does not repeat
// text, which may hold a password. It refuses a host that resolvers read in different ways, such as 127.0.0.010.
func ParseAddress(text, defaultPort string) (string, error) {
	if len(text) > maxAddressList {
		return "", errLongAddresses
	}
	text = Trim(text)
	if len(SplitList(text)) == 0 {
		return "", errNoHost
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil { // The address has no port, or it is an IPv6 address with colons of its own.
		host, port = strings.Trim(text, "[]"), defaultPort
	}
	if strings.Contains(text, "://") {
		return "", errors.New("use host:port, without a scheme such as tcp:// or http://")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", errors.New("use host:port, with a port from 1 to 65535")
	}
	if err := checkHost(host); err != nil {
		return "", err
	}
	return net.JoinHostPort(host, port), nil
}

// checkHost refuses what is neither an IP address nor a name that means the same to every client.
func checkHost(host string) error {
	if host == "" {
		return errNoHost
	}
	if len(strings.TrimSuffix(host, ".")) > maxHost {
		return fmt.Errorf("a host has at most %d bytes", maxHost)
	}
	name := host
	ip, notIP := netip.ParseAddr(host)
	if notIP == nil {
		name = ip.Zone()
	}
	odd := func(c rune) bool { return c <= ' ' || c == 0x7f || strings.ContainsRune(":/@[]"+blanks, c) }
	switch {
	case strings.ContainsFunc(name, odd):
		return errors.New("use host:port, with an IPv6 address in brackets; a name has no space, colon, slash or @")
	case notIP == nil:
		return nil
	case strings.ContainsFunc(name, func(c rune) bool { return c > unicode.MaxASCII || c == '%' || c == '\\' }):
		// Some resolvers expand these, and not all in the same way.
		return errors.New("write the name in ASCII, without % or a backslash; an international name has an xn-- form")
	case hasOnlyNumbers(name):
		return errors.New("the address is ambiguous: write an IPv4 address as four decimal numbers from 0 to 255, " +
			"without leading zeros or a final dot")
	}
	return nil
}

// hasOnlyNumbers reports whether each label of name is empty, or a decimal or hexadecimal number. Some resolvers take
// such a name for an IPv4 address: 127.0.0.010 is 127.0.0.8 to the C library, and 127.0.0.10 to Java.
func hasOnlyNumbers(name string) bool {
	for label := range strings.SplitSeq(strings.ToLower(name), ".") {
		digits := decimalDigits
		if rest, isHex := strings.CutPrefix(label, "0x"); isHex {
			label, digits = rest, decimalDigits+"abcdef"
		}
		if strings.Trim(label, digits) != "" {
			return false
		}
	}
	return true
}
