//go:build unix && !linux && !freebsd

package localpg

import "syscall"

// endWithParent can do nothing here. The child stays in this process's group, so that Ctrl-C ends it too.
func endWithParent(*syscall.SysProcAttr) {}
