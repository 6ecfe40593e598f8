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
	"time"

	"ticketing.internal/cmd/internal/test/rig"
)

// A library is one of our native clients, beside the usual client for Redis in that language.
type library struct {
	Name, Title string // exported for the template
	folder      string // below client/
	suffix      string // of the SYSTEM that tools/bench takes
	peer        string // the SYSTEM that it is measured against
}

var libraries = []library{
	{"python", "Python, threads; redis-py", "python", "", "redis"},
	{"asyncio", "Python, asyncio; redis-py", "python", "-asyncio", "redis"},
	{"javascript", "JavaScript; ioredis", "javascript", "", "redis"},
	{"java", "Java; Jedis", "java", "", "redis"},
	{"rust", "Rust; redis-rs", "rust", "", "redis"},
	{"ruby", "Ruby; redis-rb", "ruby", "", "redis"},
	{"c", "C; hiredis", "c", "", "redis"},
	{"csharp", "C#; our own pipe, not Valkey", "csharp", "", "pipe"},
}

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

// playLibrary measures our client and its peer by turns, so that a change in the machine's speed meets both.
func (l *lab) playLibrary() {
	c := l.cell()
	lib := libraryCalled(c.Name)
	environ := append(l.openForClients(places{}), "REDIS_ADDR="+l.openBeside(oneValkey, setup{}).addr())
	for range times(3) {
		ours := lib.rate(".", "ticketing", c.N, environ)
		emit(c, figures{"ticketing": ours, "peer": lib.rate(".", lib.peer, c.N, environ)}, nil)
	}
}

// playClient measures a client of this source and that of the base by turns, against one server.
func (l *lab) playClient() {
	c := l.cell()
	where := onOneProcessor() // Waking an idle processor takes longer than a request, and varies much.
	if c.N > 1 && (c.Name == "java" || c.Name == "csharp") {
		where.load = nil // On one processor, the callers would keep the just-in-time compiler from its work.
	}
	environ := l.openForClients(where)
	rate := func(tree string) float64 { return libraryCalled(c.Name).rate(tree, "ticketing", c.N, environ) }
	trees := []string{".", baseHome}
	if c.Name == "go" {
		for _, tree := range trees {
			output(exec.Command("go", "test", "-C", tree, "-c", "-o", goBenchmarks, "./client"), nil)
		}
		rate = func(tree string) float64 { return goRate(tree, c.N, environ) }
	}
	for range times(5) {
		rates := map[string]float64{}
		for _, tree := range trees {
			pinned(where.load, func() { rates[tree] = rate(tree) })
		}
		emit(c, figures{"client": rates["."], basePrefix + "client": rates[baseHome]}, nil)
		slices.Reverse(trees)
	}
}

// openForClients starts a server, and returns the environment of programs that use it.
func (l *lab) openForClients(where places) []string {
	addr := l.openBeside(oneServer, setup{places: where}).addr()
	return rig.Environ("TICKETING_ADDRS="+addr, "TICKETING_TRANSPORT=native", "TICKETING_BINARY=bin/ticketing")
}

func clientSpan() time.Duration { return max(span(600*time.Millisecond), 200*time.Millisecond) }

// rate returns the locks a second of one process, whose source is in the tree.
func (lib library) rate(tree, server string, callers int, environ []string) float64 {
	program := filepath.Join(tree, "client", lib.folder, "tools", "bench")
	cmd := exec.Command(program, server+lib.suffix, fmt.Sprint(callers), fmt.Sprint(clientSpan().Seconds()))
	return parseRate(cmd, output(cmd, environ))
}

// goBenchmarks is the test program of the Go client, below a tree.
const goBenchmarks = ".scratch/client.test"

// goRate is rate for the Go client. Its benchmark counts requests, and has a variable of its own for the address.
func goRate(tree string, callers int, environ []string) float64 {
	cmd := exec.Command(filepath.Join(tree, goBenchmarks), "-test.run=^$", "-test.benchtime="+clientSpan().String(),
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
