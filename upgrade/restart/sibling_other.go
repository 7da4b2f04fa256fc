//go:build unix && !linux

package restart

import "syscall"

// sibling is a stub: only Linux can start a process as a child of the caller's parent.
type sibling struct{}

func newSibling() (*sibling, *syscall.SysProcAttr) { return nil, nil }

func (*sibling) wait(int) (syscall.WaitStatus, bool) { return 0, false }
