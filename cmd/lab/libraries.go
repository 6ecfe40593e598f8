//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"ticketing.internal/cmd/internal/test/rig"
)

// A library is one of our native clients with one kind of caller, beside the clients for Valkey in that language.
type library struct {
	Name, Title string // The exported fields are for the template.
	PeerTitle   string
	HasPeer     bool
	peers       string // peers are SYSTEM arguments of tools/bench, with commas between them.
	folder      string // folder is relative to client/.
	suffix      string // suffix ends the SYSTEM argument of tools/bench.
	stepMillis  int    // stepMillis is one step of the warm-up. It is longer in a language that compiles as it runs.
}

var libraries = []library{
	{"python", "Python, threads", "redis-py, valkey-glide", true, "redis-py,glide", "python", "", 150},
	{"asyncio", "Python, asyncio", "redis-py, valkey-glide", true, "redis-py,glide", "python", "-asyncio", 150},
	{"javascript", "JavaScript", "ioredis, node-redis", true, "ioredis,node-redis", "javascript", "", 500},
	{"java", "Java", "Jedis, Lettuce", true, "jedis,lettuce", "java", "", 1000},
	{"rust", "Rust, threads", "redis-rs, blocking and multiplexed", true, "redis-rs,multiplexed-1", "rust", "", 150},
	{"tokio", "Rust, Tokio", "redis-rs, multiplexed", true, "multiplexed,multiplexed-1", "rust", "-tokio", 150},
	{"ruby", "Ruby", "redis-rb", true, "redis-rb", "ruby", "", 150},
	{"c", "C", "hiredis", true, "hiredis", "c", "", 150},
	{"csharp", "C#", "", false, "", "csharp", "", 500},
}

// slowerPeers are left out of these scenarios. They clearly lose there, and each JVM prolongs the warm-up.
var slowerPeers = map[string]string{"java 1": "lettuce", "java 64": "jedis"}

// Peers returns the figures of the clients for Valkey as a list, of which the largest counts.
func (lib library) Peers() string { return lib.peers }

func libraryCalled(name string) library {
	return libraries[slices.IndexFunc(libraries, func(lib library) bool { return lib.Name == name })]
}

// libraryScenarios are "NAME CALLERS".
func libraryScenarios() (names []string) {
	for _, lib := range libraries {
		names = append(names, lib.Name+" 1", lib.Name+" 64")
	}
	return names
}

// clientScenarios add Go to the libraries.
func clientScenarios() []string { return append(libraryScenarios(), "go 1", "go 64", "go 512") }

// playLibrary measures one set of our client, a second copy of it as a control, and its peers.
func (l *lab) playLibrary() {
	c := l.cell()
	lib := libraryCalled(c.Name)
	environ := append(l.openForClients(places{}), "REDIS_ADDR="+l.openBeside(oneValkey, setup{}).addr())
	callers := map[string]*caller{
		"ticketing": lib.start(".", "ticketing", c.N, environ),
		"control":   lib.start(".", "ticketing", c.N, environ),
	}
	for peer := range strings.SplitSeq(lib.peers, ",") {
		if lib.HasPeer && peer != slowerPeers[c.label()] {
			callers[peer] = lib.start(".", peer, c.N, environ)
		}
	}
	lib.compare(c, callers)
}

// playClient measures one set of a client of this source and that of the base, against one server.
func (l *lab) playClient() {
	c := l.cell()
	where := onOneProcessor() // Waking an idle processor takes longer than a request, and varies much.
	if c.N > 1 && (c.Name == "java" || c.Name == "csharp") {
		where.load = nil // On one processor, the callers would keep the just-in-time compiler from its work.
	}
	environ := l.openForClients(where)
	trees := map[string]string{"client": ".", basePrefix + "client": baseHome}
	if c.Name == "go" {
		compareGoBenchmarks(c, trees, where, environ)
		return
	}
	lib := libraryCalled(c.Name)
	callers := map[string]*caller{}
	for figure, tree := range trees {
		pinned(where.load, func() { callers[figure] = lib.start(tree, "ticketing", c.N, environ) })
	}
	lib.compare(c, callers)
}

// openForClients starts a server, and returns the environment of programs that use it.
func (l *lab) openForClients(where places) []string {
	addr := l.openBeside(oneServer, setup{places: where}).addr()
	return rig.CompilerEnviron("TICKETING_ADDRS=" + addr)
}

// start runs the tools/bench of a tree. It takes locks without a pause, and its answers count from its start.
func (lib library) start(tree, server string, callers int, environ []string) *caller {
	program := filepath.Join(tree, "client", lib.folder, "tools", "bench")
	cmd := exec.Command(program, server+lib.suffix, fmt.Sprint(callers))
	cmd.Env = environ
	started := startCaller(cmd)
	started.ask("") // It may have to be built first.
	return started
}

// compare warms up the callers together, and then lets them take turns. The keys name their figures.
func (lib library) compare(c cell, callers map[string]*caller) {
	var pids []int
	var participants []participant
	for figure, program := range callers {
		pids = append(pids, program.cmd.Process.Pid)
		participants = append(participants, participant{c, func() figures { return figures{figure: program.resume()} }})
	}
	warmUp(pids, func() { time.Sleep(time.Duration(lib.stepMillis) * time.Millisecond) })
	for _, program := range callers {
		must(program.cmd.Process.Signal(syscall.SIGSTOP))
	}
	takeTurns(5, participants)
}

// resume lets a stopped tools/bench run for one slice, and returns its locks a second. A stopped process cannot
// disturb the next slice with its collector or with threads that spin.
func (c *caller) resume() float64 {
	must(c.cmd.Process.Signal(syscall.SIGCONT))
	time.Sleep(slice / 4) // The replies that have arrived in the meantime do not count.
	locksBefore, began := c.ask("")
	locks, now := locksBefore, began
	for locks == locksBefore {
		time.Sleep(slice * 3 / 2) // 64 threads of Python or Ruby need 15 ms for one lock of each.
		locks, now = c.ask("")
	}
	must(c.cmd.Process.Signal(syscall.SIGSTOP))
	return (locks - locksBefore) / (now - began)
}

// goBenchmarks is the test program of the Go client, below a tree.
const goBenchmarks = ".scratch/client.test"

// compareGoBenchmarks runs the Go client's own benchmark, because the lab cannot be built with the client of the base.
func compareGoBenchmarks(c cell, trees map[string]string, where places, environ []string) {
	var participants []participant
	for figure, tree := range trees {
		output(exec.Command("go", "test", "-C", tree, "-c", "-o", goBenchmarks, "./client"), nil)
		participants = append(participants, participant{c, func() figures {
			var rate float64
			pinned(where.load, func() { rate = goRate(tree, c.N, environ) })
			return figures{figure: rate}
		}})
	}
	takeTurns(1, participants)
}

// goRate returns locks a second. The benchmark counts requests, and has a variable of its own for the address.
func goRate(tree string, callers int, environ []string) float64 {
	cmd := exec.Command(filepath.Join(tree, goBenchmarks), "-test.run=^$", "-test.benchtime=600ms",
		fmt.Sprintf("-test.bench=^BenchmarkDo$/^nothing$/^goroutines=%d$", callers))
	environ = slices.Clone(environ)
	for i, variable := range environ {
		environ[i] = strings.Replace(variable, "TICKETING_ADDRS=", "TICKETING_BENCH_ADDR=", 1)
	}
	before, _, _ := strings.Cut(output(cmd, environ), " requests/s")
	return parseRate(cmd, before[strings.LastIndexAny(before, " \t")+1:]) / 2
}

func output(cmd *exec.Cmd, environ []string) string {
	cmd.Env, cmd.Stderr = environ, os.Stderr
	out, err := rig.Tie(cmd).Output()
	if err != nil {
		must(fmt.Errorf("%s: %w: %s", cmd, err, out))
	}
	return string(out)
}

func parseRate(cmd *exec.Cmd, text string) float64 {
	rate, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil || rate <= 0 {
		must(fmt.Errorf("%s prints %q, which is no rate", cmd, text))
	}
	return rate
}
