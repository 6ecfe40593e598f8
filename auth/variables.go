package auth

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const variablePrefix = "TICKETING_"

// clientVariables are the names, without their prefix, that every client reads.
const clientVariables = "ADDRS TOKEN TOKEN_FILE NAME TLS_CA TLS_INSECURE TLS_CLIENT_CERT TLS_CLIENT_KEY"

// otherWordsForAddrs are what other systems call their list of servers. Each may end in S.
const otherWordsForAddrs = "ADDR ADDRESS ADDRESSE HOST SERVER ENDPOINT URL NODE"

// UnknownVariables returns a warning that names the misspellings of a client's variables, or "" without any. alsoRead
// has further variables that the caller reads. Other names pass, because one environment can serve a server too.
func (e Environment) UnknownVariables(alsoRead ...string) string {
	own := slices.Clone(alsoRead)
	for word := range strings.FieldsSeq(clientVariables) {
		own = append(own, variablePrefix+word)
	}
	var names []string
	for _, name := range e.setNames() {
		if !strings.HasPrefix(strings.ToUpper(name), variablePrefix) || slices.Contains(own, name) {
			continue
		}
		if slices.ContainsFunc(own, func(right string) bool { return resembles(name, right) }) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	advice := "docs/reference/reference.md lists all variables"
	if slices.ContainsFunc(names, AsksForNamespace) {
		advice = NoNamespaces
	}
	return fmt.Sprintf("unknown variables are ignored: %q; %s", names, advice)
}

// NoNamespaces is the advice for a setting that AsksForNamespace.
const NoNamespaces = `Ticketing has no namespaces. Put a prefix in the key, such as "staging/", ` +
	"or run a separate server or cluster."

// AsksForNamespace reports whether an unknown variable or flag was meant to keep some keys apart from others.
func AsksForNamespace(name string) bool {
	name = strings.ToUpper(name)
	return strings.HasSuffix(name, "NAMESPACE") || strings.HasSuffix(name, "PREFIX")
}

// CheckMisspelled returns an error if name, which ends in ADDRS, is not set, but a variable is that was meant to be
// it. A client that went on would take its locks from another server than its peers do.
func (e Environment) CheckMisspelled(name string) error {
	if CleanValue(e[name]) != "" {
		return nil
	}
	for _, other := range e.setNames() {
		upper := strings.ToUpper(other)
		word, ok := strings.CutPrefix(upper, strings.TrimSuffix(name, "ADDRS"))
		synonym := ok && slices.Contains(strings.Fields(otherWordsForAddrs), strings.TrimSuffix(word, "S"))
		if synonym || ok && strings.HasPrefix(word, "ADDR") || isWithinTwoLetters(other, name) {
			return fmt.Errorf("%q is set, and %s is not: rename it to %[2]s, or set both", other, name)
		}
	}
	return nil
}

// resembles reports whether name is within two letters of right, or one begins with the other, ignoring the case of
// name. To begin with TICKETING_TOKEN is not enough, because the server has TICKETING_TOKEN_FLOOR.
func resembles(name, right string) bool {
	upper := strings.ToUpper(name)
	isLonger := strings.HasPrefix(upper, right) && right != "TICKETING_TOKEN"
	return isLonger || strings.HasPrefix(right, upper) || isWithinTwoLetters(name, right)
}

// isWithinTwoLetters reports whether name differs from right by at most two letters, ignoring the case of name.
func isWithinTwoLetters(name, right string) bool {
	upper := strings.ToUpper(name)
	return len(upper) <= len(right)+2 && Distance(upper, right) <= 2
}

// setNames returns the sorted names of the variables with a value. It leaves out those that Kubernetes defines,
// because a service named ticketing-addresses would look like a misspelling of TICKETING_ADDRS.
func (e Environment) setNames() []string {
	rest := maps.Clone(e)
	rest.TakeServiceLinks()
	maps.DeleteFunc(rest, func(_, text string) bool { return CleanValue(text) == "" })
	return slices.Sorted(maps.Keys(rest))
}

// TakeServiceLinks takes the variables out of e that Kubernetes makes in every pod for a service whose name begins
// with "ticketing", and returns the names of the services. For a service x-y they are X_Y_SERVICE_HOST,
// X_Y_PORT=tcp://..., and more that begin with X_Y_SERVICE_PORT or X_Y_PORT.
func (e Environment) TakeServiceLinks() (services []string) {
	for _, name := range slices.Sorted(maps.Keys(e)) {
		prefix, ok := strings.CutSuffix(name, "_SERVICE_HOST")
		if !ok || !strings.HasPrefix(prefix+"_", variablePrefix) || !strings.Contains(e[prefix+"_PORT"], "://") {
			continue
		}
		services = append(services, strings.ReplaceAll(strings.ToLower(prefix), "_", "-"))
		delete(e, name)
		for _, kind := range []string{"_PORT", "_SERVICE_PORT"} {
			delete(e, prefix+kind)
			maps.DeleteFunc(e, func(name, _ string) bool { return strings.HasPrefix(name, prefix+kind+"_") })
		}
	}
	return services
}

// Distance is how many letters to insert, delete, replace or swap with the next to make b of a.
func Distance(a, b string) int {
	d := make([][]int, len(a)+1) // d[i][j] is the distance between a[:i] and b[:j].
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			switch {
			case i == 0 || j == 0:
				d[i][j] = i + j
			case a[i-1] == b[j-1]:
				d[i][j] = d[i-1][j-1]
			case i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1]:
				d[i][j] = 1 + min(d[i-2][j-2], d[i-1][j], d[i][j-1])
			default:
				d[i][j] = 1 + min(d[i-1][j-1], d[i-1][j], d[i][j-1])
			}
		}
	}
	return d[len(a)][len(b)]
}
