//go:build unix

package main

import (
	"os"
	"os/signal"

	"golang.org/x/sys/unix"
)

// hiddenCommands are started by other commands, as processes of their own. Help does not list them.
func hiddenCommands() map[string]func(*process, []string) error {
	return map[string]func(*process, []string) error{"lock-guard": runGuard, "lock-launch": runLaunch}
}

// terminalSize returns the columns and lines of a terminal; 0, 0 if file is none.
func terminalSize(file *os.File) (width, height int) {
	size, err := unix.IoctlGetWinsize(int(file.Fd()), unix.TIOCGWINSZ)
	switch {
	case err != nil:
		return 0, 0
	case size.Col == 0 || size.Row == 0:
		return 80, 24
	}
	return int(size.Col), int(size.Row)
}

// notifyResize has a signal sent to resized when the terminal changes its size.
func notifyResize(resized chan<- os.Signal) { signal.Notify(resized, unix.SIGWINCH) }
