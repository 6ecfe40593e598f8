//go:build unix && !linux

package job

import (
	"syscall"
)

// dieWithParent is for Linux alone: elsewhere the child outlives a parent that is killed.
func dieWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }

// keepDyingWithParent is for Linux alone.
func keepDyingWithParent() {}

// inheritsIgnoredSIGPIPE can be found out only on Linux.
func inheritsIgnoredSIGPIPE() bool { return false }
