package interop

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net"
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
	judge(t, func(tr *trial) { cases = append(cases, featureCases(askFeatures(tr))...) }, command...)
	judge(t, func(tr *trial) {
		if hasOnce(tr) {
			cases = append(cases, markCases()...)
		}
	}, command...)
	var all sync.WaitGroup
	for _, c := range cases {
		if !isChosen(t, c.name) || isLeftOut(c.isLong()) {
			continue
		}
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

// isChosen reports whether the pattern in CASES, if there is one, matches the name of a case.
func isChosen(t *testing.T, name string) bool {
	matches, err := regexp.MatchString(os.Getenv("CASES"), name)
	if err != nil {
		t.Fatalf("CASES: %v", err)
	}
	return matches
}

// isLeftOut reports whether LONG_WAITS leaves out a case or a scenario. "skip" leaves out those that wait for minutes,
// and "only" all others. .ci/all uses "skip" in the step of each client, and "only" in one step for all clients.
func isLeftOut(isLong bool) bool {
	if isLong {
		return os.Getenv("LONG_WAITS") == "skip"
	}
	return os.Getenv("LONG_WAITS") == "only"
}

// TestNativeClient judges the command that stands behind the flags. interop/judge gives it.
func TestNativeClient(t *testing.T) {
	if flag.NArg() == 0 {
		t.Skip("needs a command: interop/judge COMMAND runs it")
	}
	reportFaults(t, t.Log, flag.Args()...)
}

// judgeOurs judges a client of this project, which may leave out no case.
func judgeOurs(t *testing.T, command ...string) {
	reportFaults(t, t.Error, command...)
}

// reportFaults judges a client, and tells leftOut of the optional cases that the client does not pass.
func reportFaults(t *testing.T, leftOut func(...any), command ...string) {
	faults := judgeAll(t, command...)
	if _, refuses := faults[noLead]; refuses {
		leftOut(noLead)
	}
	delete(faults, noLead)
	for _, c := range slices.Sorted(maps.Keys(faults)) {
		if slices.Equal(faults[c], []string{noLearning}) {
			leftOut(fmt.Sprintf("left out: %s: %s", c, noLearning))
			continue
		}
		if len(faults[c]) == 0 {
			t.Logf("right: %s", c)
		}
		isOptional := hasCase(balancerCases(), c) || hasCase(learnedNameCases, c) || hasCase(pongCases, c)
		for _, f := range faults[c] {
			if isOptional {
				leftOut(fmt.Sprintf("optional for other clients: %s: %s", c, f))
			} else {
				t.Errorf("%s: %s", c, f)
			}
		}
	}
}

func clientFolder(language string) string { return filepath.Join("..", "client", language) }

// driverScript builds the driver of a language if that is needed, and runs it.
func driverScript(language string) string {
	return filepath.Join(clientFolder(language), "tools", "pipe")
}

// buildDriver runs a driver once without input, so that no case has to wait for its compiler.
func buildDriver(t *testing.T, command []string) {
	t.Helper()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	driver := exec.Command(command[0], command[1:]...)
	driver.Env = append(os.Environ(), "TICKETING_ADDRS="+silent.Addr().String())
	if out, err := driver.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", driver, err, out)
	}
}

func needsLong(t *testing.T) {
	t.Helper()
	if os.Getenv("LONG") == "" {
		t.Skip("takes long: LONG=1 runs it")
	}
}

func needsRuntime(t *testing.T, program string) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		t.Skip("needs ", program)
	}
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
	needsRuntime(t, "python3")
	files := newCertificates(t)
	for _, test := range []struct{ binding, says string }{
		{"any", `^ticketing 1\n1 granted \d+ [23]\d\.\d+\n$`},
		{"exporter", `^ticketing 1\n1 busy .*TICKETING_TLS_BINDING.*\n$`},
	} {
		s := startServer(t, "TICKETING_TLS_CERT="+files.cert, "TICKETING_TLS_KEY="+files.key, "TICKETING_TLS_BINDING="+test.binding)
		client := exec.Command(driverScript("python"))
		client.Env = append(os.Environ(), "TICKETING_ADDRS="+strings.Replace(s.Addr(), "127.0.0.1", "localhost", 1), "TICKETING_TOKEN="+testToken, "TICKETING_TLS_CA="+files.ca)
		client.Stderr = os.Stderr
		input, inErr := client.StdinPipe()
		output, outErr := client.StdoutPipe()
		if err := errors.Join(inErr, outErr, client.Start()); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintln(input, "acquire 1 10 30 k")
		lines := bufio.NewReader(output)
		greeting, _ := lines.ReadString('\n')
		answer, _ := lines.ReadString('\n')
		input.Close()
		if err := client.Wait(); err != nil || !regexp.MustCompile(test.says).MatchString(greeting+answer) {
			t.Errorf("with TICKETING_TLS_BINDING=%s the client says %q, %v", test.binding, greeting+answer, err)
		}
	}
}
