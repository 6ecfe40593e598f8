package interop

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// published is a client that others published, and how to run its driver.
type published struct {
	name      string
	installed string   // a path in the folder that `install` filled
	command   []string // what has the prefix "./" is in that folder too
}

// rustDriver has all versions of the crate. It takes long to build, so it is installed and run only with LONG=1.
const rustDriver = "rust/debug/driver"

// publishedClients are those that speak v0.
func publishedClients() []published {
	return []published{
		{"npm", "npm/node_modules/saro-ticketing", []string{"node", "./npm/driver.mjs"}},
		{"python", "python/saro_ticketing", []string{"python3", "./python/driver.py"}},
		{"rust", rustDriver, []string{"./" + rustDriver, "0.1.0"}},
	}
}

// forEachClient runs test once with each client, and skips those that are not installed.
func forEachClient(t *testing.T, test func(t *testing.T, p published)) {
	forEach(t, publishedClients(), test)
}

// forEach is forEachClient for some clients.
func forEach(t *testing.T, clients []published, test func(t *testing.T, p published)) {
	for _, p := range clients {
		t.Run(p.name, func(t *testing.T) {
			needsInstalled(t)
			if p.installed == rustDriver {
				needsLong(t)
			}
			if !p.isInstalled() {
				t.Skipf("the published client for %s is not installed: make interop needs %s", p.name, p.name)
			}
			test(t, p)
		})
	}
}

func (p published) isInstalled() bool {
	_, err := os.Stat(filepath.Join(os.Getenv(dirVariable), p.installed))
	return os.Getenv(dirVariable) != "" && err == nil && (p.installed != rustDriver || os.Getenv("LONG") != "")
}

// failed is the kind of error that a published client gave.
type failed string

func (f failed) Error() string { return "the published client says: " + string(f) }

const (
	timedOut      = failed("timeout")
	notConnected  = failed("not_connected")
	indeterminate = failed("indeterminate")
)

// driver is a process that runs a published client.
type driver struct {
	*driverProcess
	asked atomic.Int64 // the ID of the last request
}

// start starts the driver with the servers at addrs, comma-separated. It is killed when the test ends.
func (p published) start(t *testing.T, addrs, token, ca string) *driver {
	t.Helper()
	dir := os.Getenv(dirVariable)
	var args []string
	for _, a := range append(p.command, addrs, token, ca) {
		if rest, ok := strings.CutPrefix(a, "./"); ok {
			a = filepath.Join(dir, rest)
		}
		args = append(args, a)
	}
	return &driver{driverProcess: startProcess(t, exec.Command(args[0], args[1:]...), "")}
}

// startReady starts the driver and waits until it is connected.
func (p published) startReady(t *testing.T, s *server) *driver {
	t.Helper()
	d := p.start(t, s.Addr(), testToken, "")
	if !d.ready(int(testTime.Seconds())) {
		t.Fatalf("%s does not connect\n%s", p.name, s.Log())
	}
	return d
}

// startReadyAt starts the driver and waits until it is connected to one of addrs.
func (p published) startReadyAt(t *testing.T, addrs ...string) *driver {
	t.Helper()
	d := p.start(t, strings.Join(addrs, ","), testToken, "")
	if !d.ready(int(testTime.Seconds())) {
		t.Fatalf("%s does not connect to %v", p.name, addrs)
	}
	return d
}

// ask sends a request and returns its id and what came of it. want is the word of success.
func (d *driver) ask(want, op string, words ...string) (id, outcome string, err error) {
	id = strconv.FormatInt(d.asked.Add(1), 10)
	if _, err := fmt.Fprintln(d.input, strings.Join(append([]string{op, id}, words...), " ")); err != nil {
		return id, "", fmt.Errorf("asking the driver: %w", err)
	}
	select {
	case answer := <-d.answersTo(id):
		rest := strings.Join(answer[1:], " ")
		switch answer[0] {
		case want:
			return id, rest, nil
		case "failed":
			return id, "", failed(rest)
		}
		return id, "", fmt.Errorf("the driver answers %q to %s", answer, op)
	case <-time.After(2 * testTime):
		return id, "", fmt.Errorf("the driver does not answer to %s %v", op, words)
	}
}

func (d *driver) ready(seconds int) bool {
	_, outcome, err := d.ask("ready", "ready", strconv.Itoa(seconds))
	return err == nil && outcome == "true"
}

func (d *driver) acquire(key string, wait, lease int) (grant, error) {
	id, token, err := d.ask("granted", "acquire", strconv.Itoa(wait), strconv.Itoa(lease), key)
	if err != nil {
		return grant{}, err
	}
	n, err := strconv.ParseUint(token, 10, 64)
	return grant{token: n, release: func() (bool, error) {
		_, outcome, err := d.ask("released", "release", id)
		return outcome == "true", err
	}}, err
}
