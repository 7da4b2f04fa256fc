//go:build linux || freebsd

package localpg

import "syscall"

// endWithParent has the child shut down at once when this process ends. In a group of its own it is spared by Ctrl-C, so
// that its clients can end first.
func endWithParent(attr *syscall.SysProcAttr) {
	attr.Pdeathsig = syscall.SIGQUIT
	attr.Setpgid = true
}
