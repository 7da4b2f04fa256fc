//go:build linux || freebsd

package localpg

import "syscall"

// endWithParent makes the child shut down immediately when this process exits. The child gets its own process group, so
// that Ctrl-C does not reach it and its clients can stop first.
func endWithParent(attr *syscall.SysProcAttr) {
	attr.Pdeathsig = syscall.SIGQUIT
	attr.Setpgid = true
}
