package auth

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const variablePrefix = "TICKETING_"

// knownVariables are the names, without their prefix, that a server, a command or a client reads. One environment can
// serve all of them.
const knownVariables = `
	ADDRS ADMIN_ADDRS NAME BINARY TRANSPORT TLS_CA TLS_INSECURE TLS_CLIENT_CERT TLS_CLIENT_KEY
	LOCK_KEY LOCK_TOKEN LOCK_DEADLINE
	TOKEN TOKEN_FILE ADMIN_TOKEN ADMIN_TOKEN_FILE CLUSTER_SECRET CLUSTER_SECRET_FILE
	BOOTSTRAP BOOTSTRAP_FILE JOIN JOIN_FILE
	LISTEN ADVERTISE ADMIN_LISTEN COMPAT_LISTEN COMPAT_ADVERTISE COMPAT_FINGERPRINT LEGACY
	ALLOW_EMPTY_TOKEN ALLOW_PLAINTEXT ALLOW_ANONYMOUS_METRICS
	TLS_CERT TLS_KEY TLS_CLIENT_CA TLS_BINDING STATE_DIR ALLOW_VOLATILE_STATE_DIR TOKEN_FLOOR
	MAX_CONNECTIONS MAX_KEYS MAX_WAITERS MAX_WAITERS_PER_KEY MAX_IN_FLIGHT MAX_BUFFERED
	IDLE_TIMEOUT DRAIN_TIMEOUT LOG_LEVEL LOG_FORMAT
	NODES SEAT PEERS PEER_LISTEN PEER_ADVERTISE PEER_TLS_CERT PEER_TLS_KEY PEER_TLS_CA
	REJOIN AFTER_LOSS WHEN_EMPTY HEARTBEAT ELECTION_TIMEOUT LOG_MEMORY STOP_PATIENCE SLOW_LEADER`

// otherWordsForAddrs are what other systems call their list of servers. Each may end in S.
const otherWordsForAddrs = "ADDR ADDRESS ADDRESSE HOST SERVER ENDPOINT URL NODE"

// UnknownVariables returns a warning that names the TICKETING_ variables which nothing reads, or "" without any.
func (e Environment) UnknownVariables() string {
	names := slices.DeleteFunc(e.unknownNames(), func(name string) bool {
		return !strings.HasPrefix(strings.ToUpper(name), variablePrefix)
	})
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
	others := e.unknownNames()
	if nodes := variablePrefix + "NODES"; CleanValue(e[nodes]) != "" { // Clients do not read it.
		others = append(others, nodes)
	}
	for _, other := range others {
		upper := strings.ToUpper(other)
		word, ok := strings.CutPrefix(upper, strings.TrimSuffix(name, "ADDRS"))
		synonym := ok && slices.Contains(strings.Fields(otherWordsForAddrs), strings.TrimSuffix(word, "S"))
		if synonym || ok && strings.HasPrefix(word, "ADDR") || len(upper) <= len(name)+2 && Distance(upper, name) <= 2 {
			return fmt.Errorf("%q is set, and %s is not: rename it to %[2]s, or set both", other, name)
		}
	}
	return nil
}

// unknownNames returns the sorted names of the variables with a value that neither we nor Kubernetes define.
func (e Environment) unknownNames() []string {
	rest := maps.Clone(e)
	rest.TakeServiceLinks()
	for name := range strings.FieldsSeq(knownVariables) {
		delete(rest, variablePrefix+name)
	}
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
