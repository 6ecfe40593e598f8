package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// adoptOrphans makes this process the parent of every descendant whose own parent ends.
func adoptOrphans() error {
	return os.NewSyscallError("prctl", unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0))
}

// killLeftovers waits until this process has no children. After grace it kills them, and returns their commands.
func killLeftovers(grace time.Duration) (left []string) {
	limit := time.After(grace)
	for hasChildren() {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-limit:
			for _, pid := range children() {
				command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
				folder, _ := os.Readlink(fmt.Sprintf("/proc/%d/cwd", pid)) // The folder often names the test.
				words := strings.ReplaceAll(string(command), "\x00", " ")
				left = append(left, fmt.Sprint(pid, " ", words, "in ", folder))
				unix.Kill(pid, unix.SIGKILL)
				unix.Wait4(pid, nil, 0, nil)
			}
			limit = time.After(0) // The children of the killed processes are next.
		}
	}
	return left
}

// hasChildren reaps the children that have ended, and reports whether others are left.
func hasChildren() bool {
	for {
		pid, err := unix.Wait4(-1, nil, unix.WNOHANG, nil)
		if pid <= 0 {
			return err != unix.ECHILD
		}
	}
}

func children() (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/status")
	for _, file := range files {
		status, _ := os.ReadFile(file)
		if strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", os.Getpid())) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			pids = append(pids, pid)
		}
	}
	return pids
}
