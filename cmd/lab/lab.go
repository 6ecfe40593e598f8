//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/server/servertest/freeport"
)

// A lab is the servers of one system for one scenario.
type lab struct {
	system
	setup
	scenario string
	dir      string // of the state
	opened   time.Time
	environ  []string // of Ticketing's nodes and their operator
	members  []node
	pids     []int // of the members
	leader   int   // index of the member that clients talk to

	commandOf func(node) *exec.Cmd // starts a member

	certificates *certificates // for TLS, which only the rows of Go use; else nil
	delayed      bool          // the addresses for clients and peers belong to a relay: see relay.go
}

// A setup says how servers run. The zero value is the installed version, on all processors.
type setup struct {
	home   string // of the programs, which are in its folder bin
	places places
	alone  bool // Ticketing runs as ticketing-server
	full   bool // Ticketing holds a million keys that no load asks for

	uncached bool // the program is read from the disk at each start
	pinged   bool // all clients ping, so Ticketing keeps its default idle timeout
}

// program returns the file that runs a server of Ticketing.
func (s setup) program() string {
	if s.alone {
		return filepath.Join(s.home, "bin", "ticketing-server")
	}
	return filepath.Join(s.home, "bin", "ticketing")
}

// A node has a folder and three addresses, to use as its server likes.
type node struct{ name, dir, client, peer, extra string }

// cell returns the cell of a scenario that is called "NAME N".
func (l *lab) cell() (c cell) {
	_, err := fmt.Sscan(l.scenario, &c.Name, &c.N)
	must(err)
	return c
}

// openBeside starts the servers of a system for this scenario.
func (l *lab) openBeside(s system, how setup) *lab {
	other := &lab{system: s, setup: how, scenario: l.scenario, certificates: l.certificates, delayed: l.delayed}
	var err error
	if other.home == "" {
		other.home, _, err = install(s.server())
		must(err)
	}
	other.dir, err = os.MkdirTemp(l.dir, s.name)
	must(err)
	if how.uncached {
		must(dropFromPageCache(other.program()))
	}
	pinned(how.places.servers, func() { err = other.open() })
	must(err)
	if s.name == threeNodes.name && l.certificates == nil { // With TLS, the admin endpoint speaks only that.
		other.settle()
	}
	other.opened = time.Now()
	if how.full {
		other.fill(lease)
	}
	return other
}

// kill ends a member as `kill -9` does, and waits for its end.
func (l *lab) kill(member int) {
	signal := syscall.SIGKILL
	if l.server() == "postgres" {
		signal = syscall.SIGQUIT // so that it frees its shared memory
	}
	if pid := l.pids[member]; pid != 0 {
		must(syscall.Kill(pid, signal))
		syscall.Wait4(pid, nil, 0, nil)
		l.pids[member] = 0
	}
}

// close ends the servers before the scenario ends, and frees the memory that their state takes.
func (l *lab) close() {
	for member := range l.pids {
		l.kill(member)
	}
	must(os.RemoveAll(l.dir))
}

// open starts the servers and waits until they grant a lock.
func (l *lab) open() error {
	offsets := make([]int, 3*l.nodes)
	for i := range offsets {
		offsets[i] = i
	}
	first, err := freeport.Port("127.0.0.1", offsets...)
	if err != nil {
		return err
	}
	addr := func(offset int) string { return fmt.Sprint("127.0.0.1:", first+offset) }
	for i := range l.nodes {
		name := strconv.Itoa(i + 1)
		l.members = append(l.members, node{name, filepath.Join(l.dir, name), addr(3 * i), addr(3*i + 1), addr(3*i + 2)})
		if err := os.Mkdir(l.members[i].dir, 0o700); err != nil {
			return err
		}
	}
	if l.delayed {
		relay := exec.Command("/proc/self/exe", append([]string{"relay"}, l.relayedAddrs()...)...)
		relay.Stderr = os.Stderr
		if err := rig.Tie(relay).Start(); err != nil {
			return err
		}
	}
	if err := l.start(l); err != nil {
		return err
	}
	if l.certificates != nil {
		return l.await(l.visitOverTLS)
	}
	return l.await(func() error {
		if err := l.findLeader(); err != nil {
			return err
		}
		_, err := l.visit(l.addr())
		return err
	})
}

func (l *lab) findLeader() error {
	if l.nodes > 1 {
		if l.leader = slices.IndexFunc(l.members, l.leads); l.leader < 0 {
			return fmt.Errorf("none of %d nodes leads", l.nodes)
		}
	}
	return nil
}

func (l *lab) addr() string { return l.members[l.leader].client }

// visit connects, and takes and releases a new key.
func (l *lab) visit(addr string) (locker, error) {
	c, err := l.dial(addr)
	if err != nil {
		return nil, err
	}
	keys := newKeys(1)
	if err := c.lock(keys); err != nil {
		return nil, err
	}
	return c, c.unlock(keys)
}

// visitOverTLS takes a lock through a library, for a locker speaks no TLS.
func (l *lab) visitOverTLS() error {
	connect := withDo
	if l.server() == "valkey" {
		connect = goLibraries()["rueidis"]
	}
	c, err := connect(l)
	if err != nil {
		return err
	}
	defer c.close()
	return c.cycle(context.Background(), newKeys(1)[0])
}

func (l *lab) await(ready func() error) (err error) {
	for end := time.Now().Add(80 * time.Second); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if err = ready(); err == nil {
			return nil
		}
	}
	log.Print(readFile(l.members[0].dir + ".log"))
	return fmt.Errorf("the server did not get ready: %w", err)
}

func (l *lab) command(program string, args ...string) *exec.Cmd {
	return exec.Command(filepath.Join(l.home, "bin", program), args...)
}

// launch starts a process for each member. They end with this one.
func (l *lab) launch(command func(node) *exec.Cmd) error {
	l.commandOf, l.pids = command, make([]int, len(l.members))
	for member := range l.members {
		if err := l.launchMember(member); err != nil {
			return err
		}
	}
	return nil
}

// launchMember starts the process of a member, which finds the state that its last process has left.
func (l *lab) launchMember(member int) error {
	n := l.members[member]
	out, err := os.Create(n.dir + ".log")
	if err != nil {
		return err
	}
	defer out.Close()
	cmd := l.commandOf(n)
	cmd.Stdout, cmd.Stderr = out, out
	cmd.ExtraFiles = []*os.File{os.Stdout} // the parent reads it to its end, and so waits for the servers too
	if err := rig.Tie(cmd).Start(); err != nil {
		return err
	}
	l.pids[member] = cmd.Process.Pid
	return nil
}

func (l *lab) join(separator string, word func(node) string) string {
	var words []string
	for _, n := range l.members {
		words = append(words, word(n))
	}
	return strings.Join(words, separator)
}

func behind(text, label string) (number float64) {
	_, rest, _ := strings.Cut(text, label)
	fmt.Sscan(rest, &number)
	return number
}

// readFile returns "" for what cannot be read, such as a process that has ended. So does fetch.
func readFile(path string) string {
	b, _ := os.ReadFile(path)
	return string(b)
}

func fetch(url string) string {
	response, err := (&http.Client{Timeout: 2 * time.Second}).Get(url)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	b, _ := io.ReadAll(response.Body)
	return string(b)
}

func port(addr string) string { return addr[strings.LastIndex(addr, ":")+1:] }
