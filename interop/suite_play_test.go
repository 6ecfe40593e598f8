package interop

import (
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"ticketing.internal/server/servertest"
)

// play is one scenario, on a server or on the stand-in.
type play struct {
	*testing.T
	suite    *suite
	inMemory bool // The client is the stand-in for unit tests.
	step     step
	endSetUp func()

	servers   *servertest.Server
	script    *scriptedServer // script is nil unless the scenario has `servers scripted`.
	killed    []*servertest.Node
	reach     map[string]string // A client reaches the servers with these variables.
	settings  map[string]string // Only the client under test gets these variables.
	variables map[string]string // These are the scenario's variables, without their $.
	longest   string            // The servers grant a lease of this length.
	isCold    bool              // The client has not taken a lock before its first step.

	adminSecret string // The servers show their metrics with it.
	secretFile  string // The servers read the client secret from this file, if the scenario has asked for that.
	logFile     string // This file gets the standard error of the process, if the scenario has asked for that.

	process       *driverProcess
	client, rival *drivenClient // Each is nil until its first step.
	owners        map[string]*drivenClient
	isClosed      bool // The client was closed, or its process has ended.
	lastToken     uint64
}

// actions has what each first word of a step does with the other words.
var actions = map[string]func(*play, []string){
	">":       func(p *play, words []string) { p.perform(p.ownClient(), words) },
	"rival":   func(p *play, words []string) { p.perform(p.rivalClient(), words) },
	"<":       func(p *play, words []string) { p.expect(words[0], words[1:]) },
	"quiet":   (*play).expectQuiet,
	"wait":    func(p *play, words []string) { <-time.After(p.seconds(words[0])) },
	"near":    (*play).waitUntilNear,
	"set":     (*play).set,
	"refused": (*play).expectRefusal,
	"servers": (*play).startServers,
	"kill":    (*play).kill,
	"restart": (*play).restart,
	"counts":  (*play).expectCount,
	"secret":  (*play).changeSecret,
	"warns":   (*play).expectWarnings,
	"force":   (*play).force,
	"process": (*play).actOnProcess,
	"server":  (*play).actAsServer,
}

// settingUp bounds how many plays start their servers and clients at a time, which is nearly all of their work. If all
// did so at once, a driver on a busy machine would leave the first plays unanswered for longer than their leases.
var settingUp = make(chan bool, 4)

func (p *play) run(steps []step) {
	settingUp <- true
	p.endSetUp = sync.OnceFunc(func() { <-settingUp })
	defer p.closeClients()
	defer p.endSetUp()
	for _, p.step = range steps {
		words := slices.Clone(p.step.words)
		for i, word := range words {
			words[i] = p.expand(word)
		}
		actions[words[0]](p, words[1:])
	}
}

func (p *play) fail(format string, args ...any) {
	p.Helper()
	if p.script != nil {
		p.Logf("the server has heard:\n%s", p.script.transcript())
	}
	p.Fatalf("scenarios.txt:%d: %s\n%s", p.step.line, strings.Join(p.step.words, " "), fmt.Sprintf(format, args...))
}

func (p *play) must(err error) {
	p.Helper()
	if err != nil {
		p.fail("%v", err)
	}
}

var variableInStep = regexp.MustCompile(`\$([a-z]+)(?:\{(\d+)\})?`)

func (p *play) expand(word string) string {
	return variableInStep.ReplaceAllStringFunc(word, func(use string) string {
		m := variableInStep.FindStringSubmatch(use)
		value, isKnown := p.variables[m[1]]
		if m[1] == "addrs" {
			return p.reach["TICKETING_ADDRS"]
		} else if !isKnown {
			p.fail("there is no variable $%s", m[1])
		}
		length, _ := strconv.Atoi(m[2])
		return value + strings.Repeat("x", max(0, length-len(value)))
	})
}

func (p *play) seconds(word string) time.Duration {
	d, err := time.ParseDuration(word + "s")
	p.must(err)
	return d
}

func (p *play) force(words []string) {
	key, err := url.PathUnescape(words[0])
	p.must(err)
	p.servers.EndLease(key)
}

func (p *play) set(words []string) {
	for _, word := range words {
		name, value, _ := strings.Cut(word, "=")
		p.settings["TICKETING_"+name] = value
	}
	p.isCold = true
}

// waitUntilNear waits until the next round of some length begins in half a second.
func (p *play) waitUntilNear(words []string) {
	const early = 500 * time.Millisecond
	p.ownClient()
	p.endSetUp()
	round := int64(p.seconds(words[0]).Seconds())
	next := time.Unix((time.Now().Add(early).Unix()/round+1)*round, 0)
	p.variables["next"] = fmt.Sprint(next.Unix())
	<-time.After(time.Until(next) - early)
}

func (p *play) ownClient() *drivenClient {
	if p.client == nil {
		p.client = p.open(p.process, p.ownVariables(), p.isCold)
	}
	return p.client
}

func (p *play) ownVariables() map[string]string {
	variables := maps.Clone(p.reach)
	maps.Copy(variables, p.settings)
	return variables
}

// expectRefusal demands that the client refuses its settings with an answer, at once or at its first lock.
func (p *play) expectRefusal(want []string) {
	c := p.process.newClient()
	c.write("open", "o", assignments(p.ownVariables())...)
	got := c.hear("o", "opened")
	p.endSetUp()
	if got[0] == "opened" {
		c.write("acquire", "o", "5", "30", p.variables["k"])
		got = c.hear("o", "busy")
	}
	if !matches(want, got) {
		p.fail("the answer is %q", strings.Join(got, " "))
	}
}

func assignments(variables map[string]string) (words []string) {
	for name, value := range variables {
		words = append(words, name+"="+value)
	}
	return words
}

// rivalClient is a Go client. A stand-in shares its locks with nobody, so it is its own rival.
func (p *play) rivalClient() *drivenClient {
	if own := p.ownClient(); p.inMemory {
		return own
	}
	if p.rival == nil {
		p.rival = p.open(p.suite.rivals, p.reach, false)
	}
	return p.rival
}

// open opens a client. Unless it is to stay cold, it takes a lock, so that a wait of 0 finds it connected.
func (p *play) open(process *driverProcess, variables map[string]string, isCold bool) *drivenClient {
	c := process.newClient()
	p.demand(c, append([]string{"open", "o"}, assignments(variables)...), "opened")
	if !isCold {
		p.demand(c, []string{"acquire", "o", "50", p.longest, p.variables["k"] + "-first"}, "granted")
		p.demand(c, []string{"release", "o"}, "released")
	}
	return c
}

// demand makes a request that is no step of the scenario.
func (p *play) demand(c *drivenClient, request []string, want string) {
	c.write(request[0], request[1], request[2:]...)
	if got := c.hear(request[1], want); got[0] != want {
		p.fail("in preparation, the answer to %s is %q", request[0], strings.Join(got, " "))
	}
}

// closeClients runs while the servers are still there.
func (p *play) closeClients() {
	if p.rival != nil {
		p.rival.write("close", "end")
	}
	if p.client != nil && !p.isClosed {
		p.client.write("close", "end")
		if answer := p.client.hear("end", "closed"); answer[0] != "closed" {
			p.Errorf("the answer to the last close is %q", answer)
		}
	}
}

func cutAtArrow(words []string) (request, answer []string) {
	if i := slices.Index(words, "->"); i >= 0 {
		return words[:i], words[i+1:]
	}
	return words, nil
}

func (p *play) perform(c *drivenClient, words []string) {
	request, answer := cutAtArrow(words)
	p.owners[request[1]] = c
	p.isClosed = p.isClosed || request[0] == "close"
	c.write(request[0], request[1], request[2:]...)
	if len(p.owners) == 1 && request[0] != "exit" { // The first request of a cold client starts its threads.
		p.demand(c, []string{"features", "o"}, "features")
	}
	p.endSetUp()
	if answer != nil {
		p.expect(request[1], answer)
	}
}

// expect demands the next answer about an ID.
func (p *play) expect(id string, want []string) {
	got := p.owners[id].hear(id, want...)
	mustRise := len(want) > 1 && want[1] == "rising"
	if mustRise {
		want = slices.Replace(slices.Clone(want), 1, 2, fmt.Sprint(p.lastToken+1, ".."))
	}
	if !matches(want, got) {
		p.fail("the answer to %s is %q, want %q", id, strings.Join(got, " "), strings.Join(want, " "))
	}
	if got[0] == "granted" || got[0] == "running" {
		p.lastToken, _ = strconv.ParseUint(got[1], 10, 64)
	}
}

func (p *play) expectQuiet(ids []string) {
	for _, id := range ids {
		for answers := p.owners[id].answers(id); len(answers) > 0; {
			if got := <-answers; got[0] != "until" {
				p.fail("the answer to %s is %q, want none", id, strings.Join(got, " "))
			}
		}
	}
}

// startProcess gives the client a process of its own.
func (p *play) startProcess(words []string) {
	environ := slices.Clone(p.suite.environ)
	var log io.Writer
	for _, word := range words {
		switch word {
		case "with-a-ca":
			environ = append(environ, "TICKETING_TLS_CA="+newCertificates(p.T).ca)
		case "with-ticketing-in-the-path":
			environ = append(environ, "PATH="+filepath.Dir(p.suite.binary)+":"+os.Getenv("PATH"))
		case "with-a-log":
			file, err := os.Create(filepath.Join(p.TempDir(), "log"))
			p.must(err)
			defer file.Close()
			log, p.logFile = file, file.Name()
		default:
			if !strings.Contains(word, "=") {
				p.fail("want with-a-ca, with-ticketing-in-the-path, with-a-log or NAME=VALUE")
			}
			environ = append(environ, "TICKETING_"+word)
		}
	}
	p.process = startDriver(p.T, p.suite.command, environ, log)
}

// expectWarnings waits until a number of lines in the log match a pattern, and demands that no more lines do.
// A number such as `1..` allows more.
func (p *play) expectWarnings(words []string) {
	count, allowsMore := strings.CutSuffix(words[0], "..")
	want, err := strconv.Atoi(count)
	p.must(err)
	limit := time.Now().Add(suitePatience)
	for {
		log, err := os.ReadFile(p.logFile)
		p.must(err)
		got := 0
		for line := range strings.Lines(string(log)) {
			if matches(words[1:], strings.Fields(line)) {
				got++
			}
		}
		if got == want || got > want && allowsMore {
			return
		}
		if got > want || time.Now().After(limit) {
			p.fail("%d lines match in this log:\n%s", got, log)
		}
		<-time.After(100 * time.Millisecond)
	}
}

// actOnProcess performs a step that begins with "process".
func (p *play) actOnProcess(words []string) {
	if words[0] == "starts" {
		p.startProcess(words[1:])
		return
	}
	if words[0] == "starts-again" {
		p.client, p.isClosed = nil, false
		p.startProcess(nil)
		return
	}
	if p.process == p.suite.process {
		p.fail("the shared driver must stay: begin the scenario with `process starts`")
	}
	signals := map[string]os.Signal{
		"stops": syscall.SIGSTOP, "continues": syscall.SIGCONT,
		"is-killed": syscall.SIGKILL, "is-terminated": syscall.SIGTERM,
	}
	if words[0] == "exits" {
		p.process.input.Close()
	} else if signal := signals[words[0]]; signal != nil {
		p.must(p.process.cmd.Process.Signal(signal))
	} else if words[0] != "has-exited" {
		p.fail("want process starts, starts-again, exits, has-exited, stops, continues, is-killed or is-terminated")
	}
	if words[0] == "stops" || words[0] == "continues" {
		return
	}
	p.isClosed = true
	select {
	case <-p.process.exited:
	case <-time.After(suitePatience):
		p.fail("the process goes on")
	}
	if state := p.process.cmd.ProcessState; state.Success() != (signals[words[0]] == nil) {
		p.fail("the process ends with %v", state)
	}
}
