//go:build linux

package main

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// processes are folders in /proc.
type processes []string

// family returns these processes and their children.
func family(pids ...int) processes {
	all, _ := filepath.Glob("/proc/[0-9]*")
	return slices.DeleteFunc(all, func(process string) bool {
		status := readFile(process + "/status")
		own, parent := int(behind(status, "\nPid:")), int(behind(status, "\nPPid:"))
		return !slices.Contains(pids, own) && !slices.Contains(pids, parent)
	})
}

// sum adds the numbers behind label in files of the processes.
func (p processes) sum(pattern, label string) (total float64) {
	for _, process := range p {
		files, _ := filepath.Glob(filepath.Join(process, pattern))
		for _, file := range files {
			total += behind(readFile(file), label)
		}
	}
	return total
}

func (p processes) megabytes() float64 { return p.sum("smaps_rollup", "\nPss:") * 1024 / 1e6 }
func (p processes) cpuMicros() float64 { return p.sum("task/*/schedstat", "") / 1e3 }

// wakeUps counts how often a thread has gone to sleep, and so had to be woken.
func (p processes) wakeUps() float64 { return p.sum("task/*/status", "\nvoluntary_ctxt_switches:") }

// cpuMicrosByPid returns the processor time that each member has used since its start.
func (l *lab) cpuMicrosByPid() map[int]float64 {
	used := map[int]float64{}
	for _, pid := range l.pids {
		used[pid] = processes{fmt.Sprint("/proc/", pid)}.cpuMicros()
	}
	return used
}

func freeMemory() float64 { return behind(readFile("/proc/meminfo"), "MemAvailable:") }

// memory returns the peak RSS of the server or the cluster leader, and the part of its RSS that no file backs.
func (l *lab) memory() figures { return l.memoryOf(l.leader) }

func (l *lab) memoryOf(member int) figures {
	status := readFile(fmt.Sprintf("/proc/%d/status", l.pids[member]))
	if !strings.Contains(status, "\nRssAnon:") {
		must(fmt.Errorf("the memory of %s cannot be read; has it ended?", l.title))
	}
	const perKiB = 1024 / 1e6
	return figures{"peak_mb": behind(status, "\nVmHWM:") * perKiB, "own_mb": behind(status, "\nRssAnon:") * perKiB}
}

// quiet is how many processors other processes may keep busy during a measurement that is to count.
const quiet = 0.15

// watchOthers returns a function that warns if the machine has not been quiet since this call.
func watchOthers() func() {
	begin, before := time.Now(), secondsOfOthers()
	return func() {
		if busy := (secondsOfOthers() - before) / time.Since(begin).Seconds(); busy > quiet {
			log.Printf("other processes kept %.2f processors busy: measure the next row again on a quiet machine", busy)
		}
	}
}

// secondsOfOthers is the processor time of the whole machine, less that of this process and its children.
func secondsOfOthers() float64 {
	var user, nice, system, idle, waiting, irq, softIRQ float64
	fmt.Sscan(strings.TrimPrefix(readFile("/proc/stat"), "cpu"),
		&user, &nice, &system, &idle, &waiting, &irq, &softIRQ)
	ticks := user + nice + system + irq + softIRQ
	for _, process := range family(os.Getpid()) {
		stat := readFile(process + "/stat")
		// The command in parentheses may hold spaces. Fields 14 to 17 are the times of a process and its dead children.
		if fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:]); len(fields) >= 15 {
			for _, field := range fields[11:15] {
				ticks -= behind(field, "")
			}
		}
	}
	return ticks / 100 // USER_HZ is 100 on every Linux that Go runs on.
}

// places are the processors of servers and load. Without any, they share all processors.
type places struct{ servers, load []int }

// apart gives the servers one processor and the load another, if there are two.
func apart() places {
	if cpus := processors(); len(cpus) > 1 {
		return places{cpus[:1], cpus[1:2]}
	}
	return places{}
}

// onOneProcessor gives the servers and the load the same processor.
func onOneProcessor() places { return places{processors()[:1], processors()[:1]} }

// processors are those that this thread may run on.
func processors() (cpus []int) {
	var set unix.CPUSet
	must(unix.SchedGetaffinity(0, &set))
	for cpu := 0; len(cpus) < set.Count(); cpu++ {
		if set.IsSet(cpu) {
			cpus = append(cpus, cpu)
		}
	}
	return cpus
}

// pinned runs f on a thread that is bound to the processors, as are the processes that f starts.
func pinned(cpus []int, f func()) {
	if len(cpus) > 0 {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		var before, set unix.CPUSet
		for _, cpu := range cpus {
			set.Set(cpu)
		}
		must(unix.SchedGetaffinity(0, &before))
		must(unix.SchedSetaffinity(0, &set))
		defer unix.SchedSetaffinity(0, &before)
	}
	f()
}

func machine() string {
	_, model, _ := strings.Cut(readFile("/proc/cpuinfo"), "model name\t: ")
	model, _, _ = strings.Cut(model, "\n")
	return fmt.Sprintf("%d cores, %s %s", runtime.NumCPU(), model, runtime.GOARCH)
}
