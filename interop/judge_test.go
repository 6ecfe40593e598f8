package interop

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// trial takes one client, a process that speaks the lines of `ticketing pipe`, through one case. Its servers are scripts.
type trial struct {
	*testing.T // for files; what the client does wrong is a fault
	over       context.Context
	command    []string
	environ    []string
	pid        atomic.Int64 // of the client
	stdin      io.WriteCloser
	said       chan said
	asked      map[string]time.Time // when the acquire of an ID was written
	end        time.Time            // of the last lock, as the client says

	leaderSeconds uint32 // the lease that the client is told to lead with

	mu     sync.Mutex
	faults []string
	owners map[uint64]string // of all acquires, with their key
	lost   map[string]uint64 // the owner of the acquire of a key whose fate the client cannot know
	grants map[uint64]sent   // by token

	recalled  map[uint64]bool   // the owners that a recall or a release has named
	tokens    map[uint64]uint64 // of all grants, by owner
	lastToken uint64

	extensions      map[uint64]sent // extensions has the last A to an X, by the token of its lead.
	extensionOwners map[uint64]bool // extensionOwners has the owner of each X.
}

// sent is an A that a script has made.
type sent struct {
	at            time.Time // when the acquire was read
	waited, lease float64   // in seconds
}

// safeSeconds returns until how long after it asked a client may believe in the grant, which it had by heard.
func (s sent) safeSeconds(asked, heard time.Time) float64 {
	waited := min(s.waited, heard.Sub(s.at).Seconds())
	return s.at.Sub(asked).Seconds() + waited + s.lease - 0.05 - s.lease/100 - waited/1000
}

// said is a line of the client.
type said struct {
	words []string
	at    time.Time
}

// newTrial returns a trial whose hosts and client end with the context.
func newTrial(over context.Context, t *testing.T, command ...string) *trial {
	return &trial{
		T: t, over: over, command: command, said: make(chan said, 100), asked: map[string]time.Time{},
		owners: map[uint64]string{}, lost: map[string]uint64{}, grants: map[uint64]sent{}, lastToken: 1 << 40,
		leaderSeconds: leaderSeconds, recalled: map[uint64]bool{}, tokens: map[uint64]uint64{},
		extensions: map[uint64]sent{}, extensionOwners: map[uint64]bool{},
	}
}

// judge returns what the client does wrong in a case, and whether it got a lock.
func judge(t *testing.T, play func(*trial), command ...string) (faults []string, locks bool) {
	over, end := context.WithCancel(t.Context())
	defer end()
	tr := newTrial(over, t, command...)
	var played sync.WaitGroup
	played.Go(func() { play(tr) }) // It has a goroutine of its own, which fatal ends.
	played.Wait()
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return slices.Clone(tr.faults), !tr.end.IsZero()
}

func (tr *trial) fault(format string, args ...any) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if f := fmt.Sprintf(format, args...); !slices.Contains(tr.faults, f) {
		tr.faults = append(tr.faults, f)
	}
}

// fatal is a fault after which the case cannot go on. Only the goroutine of the case may call it.
func (tr *trial) fatal(format string, args ...any) {
	tr.fault(format, args...)
	runtime.Goexit()
}

// until waits for a condition, and ends the case with a fault if it does not come true.
func (tr *trial) until(holds func() bool, otherwise string) {
	for end := time.Now().Add(testTime); !holds(); tr.pause(10 * time.Millisecond) {
		if time.Now().After(end) {
			tr.fatal("%s", otherwise)
		}
	}
}

// pause lets time pass, as long as the trial goes on.
func (tr *trial) pause(d time.Duration) {
	select {
	case <-time.After(d):
	case <-tr.over.Done():
	}
}

// starting bounds how many clients start at a time: that is all the work that there is.
var starting = make(chan bool, 2)

// start starts the client with the addresses of hosts. It is killed when the trial is over.
func (tr *trial) start(hosts ...*host) {
	var addrs []string
	for _, h := range hosts {
		addrs = append(addrs, h.addr)
	}
	starting <- true
	defer func() { <-starting }()
	cmd := exec.CommandContext(tr.over, tr.command[0], tr.command[1:]...)
	cmd.Env = append(append(os.Environ(), "TICKETING_ADDRS="+strings.Join(addrs, ","), "TICKETING_TOKEN="+testToken), tr.environ...)
	cmd.Stderr = os.Stderr
	stdin, inErr := cmd.StdinPipe()
	stdout, outErr := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil || inErr != nil || outErr != nil {
		tr.fault("the client does not start: %v", err)
		close(tr.said)
		return
	}
	tr.stdin = stdin
	tr.pid.Store(int64(cmd.Process.Pid))
	go func() {
		defer cmd.Wait()
		defer close(tr.said)
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			tr.said <- said{strings.Fields(lines.Text()), time.Now()}
		}
	}()
	if first := strings.Join(tr.hear(3*testTime).words, " "); first != "ticketing 1" {
		tr.fault("the first line is %q, want \"ticketing 1\"", first)
	}
}

// acquire has the client ask for a key. Times are in seconds.
func (tr *trial) acquire(id string, wait, lease int, key string) {
	tr.asked[id] = time.Now()
	tr.write("acquire %s %d %d %s", id, wait, lease, key)
}

func (tr *trial) write(format string, args ...any) {
	if tr.stdin != nil {
		fmt.Fprintf(tr.stdin, format+"\n", args...)
	}
}

// hear returns the client's next line, without words if there is none within the limit. It checks a deadline.
func (tr *trial) hear(limit time.Duration) said {
	select {
	case s := <-tr.said:
		if len(s.words) == 4 && s.words[1] == "granted" {
			tr.checkGrant(s)
		}
		if len(s.words) == 3 && s.words[1] == "until" {
			tr.checkUntil(s)
		}
		return s
	case <-time.After(limit):
		return said{}
	}
}

// expect hears a line about id and wants one of outcomes, which it returns.
func (tr *trial) expect(id string, limit time.Duration, outcomes ...string) string {
	s := tr.hear(limit)
	for _, o := range outcomes {
		if len(s.words) > 1 && s.words[0] == id && s.words[1] == o {
			return o
		}
	}
	answer := "nothing"
	if s.words != nil {
		answer = strconv.Quote(strings.Join(s.words, " "))
	}
	tr.fault("the client says %s within %v; want %s %s", answer, limit, id, strings.Join(outcomes, " or "))
	return ""
}

// require is expect, but it ends the case after another outcome. It returns the words behind the outcome.
func (tr *trial) require(id string, outcomes ...string) []string {
	s := tr.hear(testTime)
	if len(s.words) < 2 || s.words[0] != id || !slices.Contains(outcomes, s.words[1]) {
		tr.fatal("the client says %q; want %s %s", strings.Join(s.words, " "), id, strings.Join(outcomes, " or "))
	}
	return s.words[2:]
}

// lock has the client take a key with a lease of 30 s.
func (tr *trial) lock(id, key string) {
	tr.acquire(id, 15, 30, key)
	tr.require(id, "granted")
}

// release has the client give back the only lock that h has granted.
func (tr *trial) release(h *host, id string) {
	tr.write("release %s", id)
	if tr.expect(id, testTime, "released") == "" {
		return
	}
	h.change(func() {
		if len(h.held) > 0 {
			tr.fault("the client says that its lock is released, and the server has not confirmed that")
		}
	})
}

// checkGrant checks that the client was granted what it says, and that the lock ends for it before it can end for the server.
func (tr *trial) checkGrant(s said) {
	token, _ := strconv.ParseUint(s.words[2], 10, 64)
	seconds, err := strconv.ParseFloat(s.words[3], 64)
	tr.mu.Lock()
	grant, ok := tr.grants[token]
	delete(tr.grants, token)
	if extension, isExtended := tr.extensions[token]; isExtended {
		grant = extension
	}
	tr.mu.Unlock()
	if !ok || err != nil {
		tr.fault("the client says %q: it was not granted that", s.words)
		return
	}
	asked := tr.asked[s.words[0]]
	tr.end = asked.Add(time.Duration(seconds * float64(time.Second)))
	if most := grant.safeSeconds(asked, s.at); seconds > most+0.002 {
		tr.fault("the client believes in its lock until %.3f s after it asked; that is safe for %.3f s (counted from before the request, less the margin)", seconds, most)
	}
}
