package bench

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// clockTick is the unit of processor times in /proc: USER_HZ is 100 on every Linux that Go runs on.
const clockTick = time.Second / 100

// usage is processor time that was used up to some moment.
type usage struct {
	at      time.Time
	own     time.Duration // by this process
	servers time.Duration // by the processes that are measured
	machine time.Duration // by everything
}

// readUsage reads what this process, the servers and the whole machine have used so far.
func readUsage(servers ...*child) usage {
	u := usage{at: time.Now(), own: processorTime(os.Getpid()), machine: machineTime()}
	for _, c := range servers {
		u.servers += processorTime(c.pid())
	}
	return u
}

// others returns how many processors other processes kept busy between two readings. The counters are coarse, so
// it can be below 0: only a mean of many short spans is right.
func (u usage) others(before usage) float64 {
	ours := u.own - before.own + u.servers - before.servers
	return (u.machine - before.machine - ours).Seconds() / u.at.Sub(before.at).Seconds()
}

// processorTime is user and system time of a process, 0 if it is not there.
func processorTime(pid int) time.Duration {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	// The second field is the command in parentheses, which may hold spaces; utime and stime are 14 and 15.
	fields := strings.Fields(string(text)[strings.LastIndexByte(string(text), ')')+1:])
	return sumTicks(fields[11:13])
}

// machineTime is the time in which the processors did something: user, nice, system, irq, softirq.
func machineTime() time.Duration {
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0
	}
	first, _, _ := strings.Cut(string(text), "\n")
	f := strings.Fields(first)
	if len(f) < 8 {
		return 0
	}
	return sumTicks(append(f[1:4:4], f[6:8]...))
}

func sumTicks(fields []string) time.Duration {
	var sum time.Duration
	for _, f := range fields {
		n, _ := strconv.ParseInt(f, 10, 64)
		sum += time.Duration(n) * clockTick
	}
	return sum
}

// memory is the resident memory of a process, in bytes.
type memory struct {
	rss, peak int64
	own       int64 // the part of rss that no file backs: all but the pages of the executable
}

func (m memory) String() string {
	return fmt.Sprintf("peak RSS %s, own memory %s", megabytes(m.peak), megabytes(m.own))
}

func readMemory(pid int) (m memory) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	for line := range strings.Lines(string(text)) {
		name, rest, _ := strings.Cut(line, ":")
		f := strings.Fields(rest)
		if len(f) == 0 {
			continue
		}
		kib, _ := strconv.ParseInt(f[0], 10, 64)
		switch name {
		case "VmRSS":
			m.rss = kib << 10
		case "VmHWM":
			m.peak = kib << 10
		case "RssAnon":
			m.own = kib << 10
		}
	}
	return m
}

// machineName names processors and kernel.
func machineName() string {
	model := runtime.GOARCH
	text, _ := os.ReadFile("/proc/cpuinfo")
	for line := range strings.Lines(string(text)) {
		if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
			model = strings.TrimSpace(value)
			break
		}
	}
	var u unix.Utsname
	unix.Uname(&u)
	return fmt.Sprintf("%d x %s, Linux %s, %s", runtime.NumCPU(), model, unix.ByteSliceToString(u.Release[:]), runtime.Version())
}
