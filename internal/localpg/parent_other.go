//go:build unix && !linux && !freebsd

package localpg

import "syscall"

// endWithParent does nothing, because this system has no parent-death signal. The child stays in this process group, so
// Ctrl-C stops it too.
func endWithParent(*syscall.SysProcAttr) {}
