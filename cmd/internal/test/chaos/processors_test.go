//go:build linux

package chaos

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"ticketing.internal/cmd/internal/test/rig"
)

// The Go runtime looks at the process's CPUs once a second, and would leave a busy loop the only processor.
func TestServerKeepsItsProcessorsWhenItLosesCPUs(t *testing.T) {
	t.Parallel()
	var all, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil || all.Count() < 2 {
		t.Skip("needs two CPUs")
	}
	for cpu := 0; one.Count() == 0; cpu++ {
		if all.IsSet(cpu) {
			one.Set(cpu)
		}
	}
	s := rig.StartServer(t, "GOMAXPROCS=", "GODEBUG=schedtrace=100") // The runtime reports ten times a second.
	report := regexp.MustCompile(`gomaxprocs=(\d+) `)
	reports := func() [][]string { return report.FindAllStringSubmatch(s.Log.String(), -1) }

	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", s.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if err := unix.SchedSetaffinity(id, &one); err != nil {
			t.Fatal(err)
		}
	}
	last := len(reports()) + 25
	rig.Eventually(t, "the reports of 2.5 s", func() bool { return len(reports()) > last })
	if processors := reports()[last][1]; processors == "1" {
		t.Error("the server has one processor, which its event loop can keep")
	}
}
