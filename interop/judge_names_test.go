package interop

import (
	"bytes"
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ticketing.internal/wire"
)

// These cases need a name server of their own. So each runs in a second process of the judge, in new namespaces of
// Linux. That process has nothing but loopback, and its /etc/resolv.conf names the judge.

const (
	namedCaseVariable = "JUDGE_NAMED_CASE"
	faultPrefix       = "fault: "
	nodesName         = "nodes.test"
	searchDomain      = "search.test"
)

var namedCases = append([]trialCase{
	{"a slow name server", slowLookup},
	{"a name server that fails later", failingLookup},
	{"a name with a node that knows no leader", leaderlessName},
}, learnedNameCases...)

// learnedNameCases have a search domain. They are optional for the clients that others write.
var learnedNameCases = []trialCase{
	{"learned names", learnedNames},
	{"a learned name without a name server", learnedLocalName},
	{"a name server that is silent for learned names", silentLearnedNames},
}

func hasCase(cases []trialCase, name string) bool {
	return slices.ContainsFunc(cases, func(c trialCase) bool { return c.name == name })
}

// inNamespaces returns a command that runs in new namespaces, with the given file as its /etc/resolv.conf.
func inNamespaces(resolverFile string, command ...string) []string {
	const setUp = `PATH=$PATH:/usr/sbin:/sbin ip link set lo up && mount --bind "$0" /etc/resolv.conf && exec "$@"`
	unshare := []string{"unshare", "--map-root-user", "--mount", "--net", "sh", "-c", setUp, resolverFile}
	return append(unshare, command...)
}

var hasNamespaces = sync.OnceValue(func() bool {
	probe := inNamespaces("/etc/resolv.conf", "true")
	err := exec.Command(probe[0], probe[1:]...).Run()
	if err != nil {
		fmt.Println("the cases with a name server are left out. They need unshare, ip and user namespaces:", err)
	}
	return err == nil
})

// nameCases are the namedCases, if this machine can run them.
func nameCases() (cases []trialCase) {
	if !hasNamespaces() {
		return nil
	}
	for _, c := range namedCases {
		cases = append(cases, trialCase{c.name, func(tr *trial) { tr.playInNamespaces(c.name) }})
	}
	return cases
}

func (tr *trial) playInNamespaces(name string) {
	resolverFile := filepath.Join(tr.TempDir(), "resolv.conf")
	settings := "nameserver 127.0.0.1\noptions timeout:20 attempts:1\n"
	if hasCase(learnedNameCases, name) {
		settings += "search " + searchDomain + "\n"
	}
	self, err := os.Executable()
	if err == nil {
		err = os.WriteFile(resolverFile, []byte(settings), 0o600)
	}
	if err != nil {
		tr.fatal("%v", err)
	}
	command := append(inNamespaces(resolverFile, self, "-test.run=^TestNamedCase$"), tr.command...)
	inner := exec.CommandContext(tr.over, command[0], command[1:]...)
	inner.Env = append(os.Environ(), namedCaseVariable+"="+name, dirVariable+"=")
	inner.Stderr = os.Stderr
	out, err := inner.Output()
	if err != nil {
		tr.fatal("the judge fails in its namespaces: %v\n%s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		if fault, ok := strings.CutPrefix(line, faultPrefix); ok {
			tr.fault("%s", strings.TrimSpace(fault))
		}
	}
}

// TestNamedCase is the second process of the judge. It prints the faults of one case.
func TestNamedCase(t *testing.T) {
	i := slices.IndexFunc(namedCases, func(c trialCase) bool { return c.name == os.Getenv(namedCaseVariable) })
	if i < 0 {
		t.Skip("only the judge runs it")
	}
	faults, _ := judge(t, namedCases[i].play, flag.Args()...)
	for _, fault := range faults {
		fmt.Println(faultPrefix + fault)
	}
}

// serveNames answers each query for IPv4 addresses with what lookUp returns. No address means that the server fails.
func (tr *trial) serveNames(lookUp func(name string) []net.IP) {
	socket, err := net.ListenPacket("udp", "127.0.0.1:53")
	if err != nil {
		tr.fatal("%v", err)
	}
	context.AfterFunc(tr.over, func() { socket.Close() })
	go func() {
		for {
			query := make([]byte, 1500)
			n, from, err := socket.ReadFrom(query)
			if err != nil {
				return
			}
			go func() { socket.WriteTo(answerQuery(query[:n], lookUp), from) }()
		}
	}()
}

// answerQuery makes the answer to a query with one question, as RFC 1035 lays it out.
func answerQuery(query []byte, lookUp func(name string) []net.IP) []byte {
	const headerSize, typeA, serverFailure = 12, 1, 2
	nameEnd := headerSize + bytes.IndexByte(query[headerSize:], 0) + 1
	answer := slices.Concat(query[:2], []byte{0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, query[headerSize:nameEnd+4])
	if binary.BigEndian.Uint16(query[nameEnd:]) != typeA {
		return answer
	}
	var labels []string
	for rest := query[headerSize:]; rest[0] != 0; rest = rest[1+rest[0]:] {
		labels = append(labels, string(rest[1:1+rest[0]]))
	}
	addresses := lookUp(strings.ToLower(strings.Join(labels, ".")))
	if len(addresses) == 0 {
		answer[3] |= serverFailure
	}
	answer[7] = byte(len(addresses))
	for _, ip := range addresses {
		// The record points to the name in the question, and may not be cached.
		answer = slices.Concat(answer, []byte{0xc0, headerSize, 0, typeA, 0, 1, 0, 0, 0, 0, 0, 4}, ip.To4())
	}
	return answer
}

var loopback = []net.IP{net.IPv4(127, 0, 0, 1)}

// addrWith returns the address of the host with a name in it.
func (h *host) addrWith(name string) string { return strings.Replace(h.addr, "127.0.0.1", name, 1) }

// byName returns the address of a host with nodesName in it, for start.
func byName(h *host) *host { return &host{addr: h.addrWith(nodesName)} }

// slowLookup has a name server that needs longer for each answer than a handshake may take.
func slowLookup(tr *trial) {
	tr.serveNames(func(string) []net.IP {
		tr.pause(6 * time.Second)
		return loopback
	})
	tr.start(byName(tr.host()))
	tr.acquire("1", 18, 30, "k")
	if tr.expect("1", testTime, "granted") == "" {
		tr.fault("the client does not wait for a lookup that takes 6 s")
	}
}

// failingLookup has a name server that answers at first, then fails, and then is silent.
func failingLookup(tr *trial) {
	var state atomic.Value
	state.Store("answers")
	tr.serveNames(func(string) []net.IP {
		switch state.Load() {
		case "answers":
			return loopback
		case "is silent":
			<-tr.over.Done()
		}
		return nil
	})
	h := tr.host()
	tr.start(byName(h))
	tr.lock("1", "k")
	for _, next := range []string{"fails", "is silent"} {
		state.Store(next)
		h.drop()
		id := strings.ReplaceAll(next, " ", "-")
		tr.acquire(id, 12, 30, id)
		if tr.expect(id, testTime, "granted") == "" {
			tr.fatal("the client does not dial the last addresses of a name when the name server %s", next)
		}
	}
}

// leaderlessName has a name with two nodes. The one that answers first is cut off, and knows no leader.
func leaderlessName(tr *trial) {
	tr.serveNames(func(string) []net.IP { return append(loopback, net.IPv4(127, 0, 0, 2)) })
	cutOff, leader := tr.notLeading(""), tr.host(isDown)
	leader.listen(strings.Replace(cutOff.addr, "127.0.0.1", "127.0.0.2", 1))
	tr.start(byName(cutOff))
	tr.acquire("1", 18, 30, "k")
	cutOff.awaitWelcomes(1)
	tr.pause(2 * time.Second)
	leader.comeBack()
	if tr.expect("1", testTime, "granted") == "" {
		tr.fault("the client stays with a node that knows no leader, although its name has another address")
	}
}

// learnedNames has a node with a full name, one with a name in the search domain, and one in /etc/hosts.
func learnedNames(tr *trial) {
	tr.serveNames(func(name string) []net.IP {
		if name == nodesName || name == "short."+searchDomain {
			return loopback
		}
		return nil
	})
	h, followers := tr.startWithFollowers(nodesName, "short", "localhost")
	h.awaitLearning(followers...)
}

// learnedLocalName has a node in /etc/hosts, and nothing listens at the address of the name server.
func learnedLocalName(tr *trial) {
	h, followers := tr.startWithFollowers("localhost")
	h.awaitLearning(followers...)
}

// silentLearnedNames ends a program while its client looks up names that it can do without. The system's resolver
// waits for 20 s, and cannot be interrupted.
func silentLearnedNames(tr *trial) {
	var isAsked atomic.Bool
	tr.serveNames(func(name string) []net.IP {
		if name != "short" { // An answer for this name says nothing about the search domain.
			isAsked.Store(true)
			<-tr.over.Done()
		}
		return nil
	})
	h, _ := tr.startWithFollowers(nodesName, "short")
	h.awaitLearning()
	tr.until(isAsked.Load, "the client does not look up a learned name")
	tr.pause(200 * time.Millisecond) // Both lookups have begun by then.
	began := time.Now()
	tr.stdin.Close()
	tr.awaitExit()
	if took := time.Since(began); took > 4*time.Second { // The limit allows for a busy machine.
		tr.fault("the lookup of a learned name holds up the exit for %.1f s", took.Seconds())
	}
}

// startWithFollowers starts a client with the address of a leader, which tells of a follower under each name.
func (tr *trial) startWithFollowers(names ...string) (leader *host, followers []*host) {
	leader = tr.host()
	seats := []wire.Reply{seatAt(1, leader.addr)}
	for _, name := range names {
		follower := tr.notLeading(leader.addr)
		followers = append(followers, follower)
		seats = append(seats, seatAt(uint16(len(seats)+1), follower.addrWith(name)))
	}
	leader.tells(seats...)
	tr.start(leader)
	tr.lock("1", "k")
	tr.release(leader, "1")
	return leader, followers
}
