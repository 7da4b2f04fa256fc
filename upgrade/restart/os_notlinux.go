//go:build !linux

package restart

import (
	"context"
	"syscall"

	"github.com/leaderlast/leaderlast/internal/children"
)

// These are stubs for features that need Linux. On other systems only the PID identifies a process, the wall clock
// measures the pause, and signals act as on any starting process.

// processStart returns "", because the start time of this process is read only on Linux.
func processStart() string { return "" }

// startOf returns "", because the start time of a process is read only on Linux.
func startOf(int) string { return "" }

// monotonic returns 0, for no machine-wide monotonic clock. Callers then use the wall clock.
func monotonic() int64 { return 0 }

// noExec returns false, because noexec mounts are detected only on Linux.
func noExec(string) bool { return false }

// ignoreSignals does nothing: signals such as SIGHUP are ignored across an exec only on Linux.
func ignoreSignals() ([]int, func()) { return nil, func() {} }

// restoreIgnored does nothing, because a restart leaves no signal ignored on this system.
func restoreIgnored([]int) {}

// dropCount reports that a socket's number of dropped datagrams is unknown on this system.
func dropCount(syscall.Conn) (uint32, bool) { return 0, false }

// socketWarnings returns nil: sockets that a hand-over would not pass on are detected only on Linux.
func (*Sockets) socketWarnings() []error { return nil }

// lockWarnings returns nil: file locks that would block a hand-over's new process are detected only on Linux.
func (*Sockets) lockWarnings(context.Context) []error { return nil }

// inputWarnings returns nil: input that the next binary could not read again is detected only on Linux.
func (*Sockets) inputWarnings() []error { return nil }

// withPipes returns nil: the pipes of child processes are detected only on Linux.
func (*Sockets) withPipes([]children.Child) []children.Child { return nil }

// ofAnotherUser returns false: hidden processes are detected only on Linux.
func ofAnotherUser(int) bool { return false }
