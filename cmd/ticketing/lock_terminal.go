//go:build unix

package main

import (
	"os"

	"golang.org/x/sys/unix"
)

// foreground returns the process group in the foreground of the controlling terminal; 0: file is not that.
func foreground(file *os.File) int {
	group, err := unix.IoctlGetInt(int(file.Fd()), unix.TIOCGPGRP)
	if err != nil {
		return 0
	}
	return group
}

// handTerminal makes the process group to the foreground, if from is. A process in the background can do that only while it ignores
// SIGTTOU.
func handTerminal(file *os.File, from, to int) {
	if foreground(file) == from {
		unix.IoctlSetPointerInt(int(file.Fd()), unix.TIOCSPGRP, to)
	}
}
