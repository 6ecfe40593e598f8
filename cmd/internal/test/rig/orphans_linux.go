package rig

import "syscall"

func dieWithParent(attributes *syscall.SysProcAttr) {
	if attributes.Pdeathsig == 0 {
		attributes.Pdeathsig = syscall.SIGKILL
	}
}
