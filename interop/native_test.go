package interop

import (
	"flag"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// noLead stands in for the cases of lead.
const noLead = "the client refuses the line `lead`, so those cases are left out"

// judgeAll takes a client through all cases at the same time, for most of that is waiting. It returns what was wrong in each. A client
// that does not get the simplest lock would fail in all of them.
func judgeAll(t *testing.T, command ...string) map[string][]string {
	if found, locks := judge(t, aLock, command...); !locks {
		return map[string][]string{"a lock (the other cases are left out)": found}
	}
	var mu sync.Mutex
	faults := map[string][]string{}
	cases := trialCases()
	judge(t, func(tr *trial) {
		if refusesLead(tr) {
			faults[noLead] = nil
		} else {
			cases = append(cases, leadCases()...)
		}
	}, command...)
	var all sync.WaitGroup
	for _, c := range cases {
		all.Go(func() {
			found, _ := judge(t, c.play, command...)
			mu.Lock()
			defer mu.Unlock()
			faults[c.name] = found
		})
	}
	all.Wait()
	return faults
}

// TestNativeClient judges the command that stands behind the flags (interop/judge gives it), or else the clients of this project.
func TestNativeClient(t *testing.T) {
	clients := map[string][]string{"the command": flag.Args()}
	if flag.NArg() == 0 {
		needsInstalled(t)
		clients = map[string][]string{
			"Go":     {filepath.Join(os.Getenv(dirVariable), "ticketing"), "pipe"},
			"Python": {needsPython(t), filepath.Join("native", "client.py")},
		}
	}
	for name, command := range clients {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faults := judgeAll(t, command...)
			if _, left := faults[noLead]; left && name == "Go" {
				t.Error(noLead)
			} else if left {
				t.Log(noLead)
			}
			delete(faults, noLead)
			for _, c := range slices.Sorted(maps.Keys(faults)) {
				if len(faults[c]) == 0 {
					t.Logf("right: %s", c)
				}
				for _, f := range faults[c] {
					t.Errorf("%s: %s", c, f)
				}
			}
		})
	}
}

func needsPython(t *testing.T) string {
	t.Helper()
	path, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("needs python3")
	}
	return path
}

// TestFaultsAreFound judges clients that are wrong on purpose. Each is client.py with one text replaced.
func TestFaultsAreFound(t *testing.T) {
	needsInstalled(t)
	python := needsPython(t)
	source, err := os.ReadFile(filepath.Join("native", "client.py"))
	if err != nil {
		t.Fatal(err)
	}
	cases := map[string]func(*trial){}
	for _, c := range trialCases() {
		cases[c.name] = c.play
	}
	var all sync.WaitGroup
	for _, m := range []struct{ name, right, wrong, in, says string }{
		{"skips the server's proof", "if not hmac.compare_digest(", "if False and (", "a server without the token", "has not proved"},
		{"uses a late grant", "if clock() < end:", "if True:", "a late grant", "not given back"},
		{"counts its lease from the reply", "end = sent + ms + lease", "end = clock() + lease", "a grant whose answer is slow", "believes in its lock"},
		{"sends an acquire twice", "owner = secrets.randbelow(RECALL) + 1", "owner = 7", "the connection ends before the A", "twice"},
		{"does not recall", `if op != b"B" and await self.release(key, owner, RECALL) == "unconfirmed"`, "if False", "the connection ends in the A", "has not recalled"},
		{"believes the ms of an A", "ms = min(ms, clock() - sent)", "pass", "a grant that says too long a wait", "believes in its lock"},
		{"follows an old leader", "if term < self.term:", "if False:", "M of an older term", "a term that is over"},
		{"asks another domain at once", "if max(self.ends.values(), default=0) > clock():", "if False:", "another domain", "another domain"},
		{"asks again at once", "await asyncio.sleep(max(ms, pause))\n                pause = min", "pause = min", "each B", "wants a pause"},
		{"never withdraws", `self.send(b"R", owner, key)`, "pass", "no answer", "not withdrawn"},
		{"dials without a pause", "await asyncio.sleep(pause * random.uniform(0.5, 1))", "await asyncio.sleep(0)", "a server that refuses the token", "times in 3 s"},
		{"asks again after T", `if op == b"T":`, "if False:", "T", "asks again after T"},
		{"takes B for the end", "if self.serving is c:  #", `if op == b"B":
                return "busy"
            if self.serving is c:  #`, "each B", "does not ask again after B"},
		{"takes B for a release", `if op == b"R" or`, `if op in b"RB" or`, "a release that gets B", "has not confirmed"},
		{"asks a follower", "self.serves = role == 1", "self.serves = True", "a node that does not lead", "has said that it does not lead"},
		{"keeps the term of another domain", "self.term = 0", "pass", "M of another domain", "M has named"},
		{"never pings", `self.send(b"P")`, "pass", "a silent server", "does not ping"},
		{"tells an age to any server", "if self.features & 1 else 0", "", "a server that knows no age", "has not said"},
		{"takes any feature for age", "self.features & 1", "self.features", "a server with other features", "has not said"},
		{"tells its age in seconds", "(sent - began) * 1000", "sent - began", "the age of a waiter", "tells an age of"},
		{"does not wait for features", "clock() - began > 0.5", "False", "the age of a waiter", "tells an age of"},
		{"forgets what was cancelled", "self.orphans.items()", "[]", "a cancelled acquire whose answer is lost",
			"is not recalled"},
	} {
		if strings.Count(string(source), m.right) != 1 {
			t.Errorf("%s: client.py does not have %q once", m.name, m.right)
			continue
		}
		path := filepath.Join(t.TempDir(), "client.py")
		if err := os.WriteFile(path, []byte(strings.Replace(string(source), m.right, m.wrong, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		all.Go(func() {
			faults, _ := judge(t, cases[m.in], python, path)
			if !strings.Contains(strings.Join(faults, "\n"), m.says) {
				t.Errorf("a client that %s: found %q", m.name, faults)
			}
		})
	}
	all.Wait()
}

// What is no client at all is told so once, and not in each case.
func TestNoClient(t *testing.T) {
	for command, says := range map[string]string{"/no/such/client": "does not start", "true": `want "ticketing 1"`} {
		faults := judgeAll(t, command)
		for c, found := range faults {
			if len(faults) != 1 || !strings.Contains(strings.Join(found, "\n"), says) {
				t.Errorf("%s: %s: %q", command, c, found)
			}
		}
	}
}

// Python has no TLS exporter: the client and the server meet over the certificate.
func TestPythonOverTLS(t *testing.T) {
	needsInstalled(t)
	python, files := needsPython(t), newCertificates(t)
	for _, test := range []struct{ binding, says string }{
		{"any", `^ticketing 1\n1 granted \d+ 29\.\d+\n1 released\n$`},
		{"exporter", `^ticketing 1\n1 busy .*TICKETING_TLS_BINDING.*\n$`},
	} {
		s := startServer(t, "TICKETING_TLS_CERT="+files.cert, "TICKETING_TLS_KEY="+files.key, "TICKETING_TLS_BINDING="+test.binding)
		client := exec.Command(python, filepath.Join("native", "client.py"))
		client.Env = append(os.Environ(), "TICKETING_ADDRS="+strings.Replace(s.Addr(), "127.0.0.1", "localhost", 1), "TICKETING_TOKEN="+testToken, "TICKETING_TLS_CA="+files.ca)
		client.Stdin, client.Stderr = strings.NewReader("acquire 1 3 30 k\n"), os.Stderr
		if out, err := client.Output(); err != nil || !regexp.MustCompile(test.says).Match(out) {
			t.Errorf("with TICKETING_TLS_BINDING=%s the client says %q, %v", test.binding, out, err)
		}
	}
}
