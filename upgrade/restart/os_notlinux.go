//go:build !linux

package restart

import (
	"context"
	"syscall"
)

// These are stubs for features that need Linux. On other systems only the PID identifies a process, the wall clock
// measures the pause, and signals act as on any starting process.

func processStart() string { return "" }

func startOf(int) string { return "" }

func monotonic() int64 { return 0 }

func noExec(string) bool { return false }

func ignoreSignals() ([]int, func()) { return nil, func() {} }

func restoreIgnored([]int) {}

func dropCount(syscall.Conn) (uint32, bool) { return 0, false }

func (*Sockets) socketWarnings() []error { return nil }

func (*Sockets) lockWarnings(context.Context) []error { return nil }
