//go:build unix && !linux

package restart

import "syscall"

// sibling is a stub: only Linux can start a process as a child of the caller's parent.
type sibling struct{}

// newSibling returns nil, because only Linux can start a process as a child of the caller's parent.
func newSibling() (*sibling, *syscall.SysProcAttr) { return nil, nil }

// wait is never called, because only Linux can start a process as a child of the caller's parent.
func (*sibling) wait(int) (syscall.WaitStatus, bool) { return 0, false }
