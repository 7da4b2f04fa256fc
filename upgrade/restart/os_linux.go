package restart

import (
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"unsafe"

	"github.com/leaderlast/leaderlast/internal/procstat"
	"golang.org/x/sys/unix"
)

// processStart returns the start time of this process, like startOf. It reads /proc/self, which works in any PID
// namespace.
func processStart() string { return procstat.Read("/proc/self").StartTime }

// startOf returns when process pid started, in clock ticks since boot. Together with the PID, that identifies a
// process.
func startOf(pid int) string { return procstat.Of(pid).StartTime }

// monotonic returns the machine-wide monotonic clock in nanoseconds, or 0 after an error.
func monotonic() int64 {
	var ts unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts) != nil {
		return 0
	}
	return ts.Nano()
}

// noExec reports whether path is on a file system that is mounted noexec.
func noExec(path string) bool {
	var st unix.Statfs_t
	return unix.Statfs(path, &st) == nil && st.Flags&unix.ST_NOEXEC != 0
}

// controlSignals returns the signals that servers use for requests such as a reload, but that kill a process without a
// handler.
func controlSignals() []syscall.Signal {
	return []syscall.Signal{syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2}
}

// sigaction is large enough for the kernel's struct sigaction on every architecture.
type sigaction [16]uintptr

// ignoreSignals prepares signal handling for an exec. It makes the kernel ignore the control signals, which exec
// preserves, and returns those that were not ignored before. It resets SIGTERM and SIGINT to terminate the process,
// since their handlers are about to disappear. restore undoes both.
//
// signal.Ignore cannot be used: it discards the application's signal.Notify calls, which a failed exec must restore.
func ignoreSignals() (ignored []int, restore func()) {
	if !canSetActions() {
		return nil, func() {}
	}
	old := make(map[syscall.Signal]*sigaction)
	for _, sig := range controlSignals() {
		was := new(sigaction)
		if setAction(sig, &sigaction{sigIgnore}, was) != nil {
			continue
		}
		old[sig] = was
		if was[0] != sigIgnore {
			ignored = append(ignored, int(sig))
		}
	}
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		was := new(sigaction)
		if setAction(sig, nil, was) == nil && was[0] != sigIgnore {
			if setAction(sig, &sigaction{}, nil) == nil {
				old[sig] = was
			}
		}
	}
	return ignored, func() {
		for sig, was := range old {
			setAction(sig, was, nil)
		}
	}
}

// restoreIgnored restores the default action of the given signals, unless the application has installed a handler by
// now. Otherwise child processes would inherit them as ignored.
func restoreIgnored(ignored []int) {
	if !canSetActions() {
		return
	}
	for _, n := range ignored {
		if sig := syscall.Signal(n); signal.Ignored(sig) {
			setAction(sig, &sigaction{}, nil)
		}
	}
}

const sigIgnore = 1

// canSetActions reports whether the handler is the first word of the kernel's struct sigaction, as this file assumes.
func canSetActions() bool { return !strings.HasPrefix(runtime.GOARCH, "mips") }

// setAction calls rt_sigaction(2) directly, bypassing the Go runtime. act and old may be nil.
func setAction(sig syscall.Signal, act, old *sigaction) error {
	const setSize = 8 // the size of the kernel's signal set, in bytes
	_, _, errno := unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(sig),
		uintptr(unsafe.Pointer(act)), uintptr(unsafe.Pointer(old)), setSize, 0, 0)
	if errno != 0 {
		return errno
	}
	return nil
}

// dropCount returns how many datagrams the kernel has dropped for a socket since it was opened. The count wraps around.
// It requires Linux 4.12.
func dropCount(c syscall.Conn) (n uint32, ok bool) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, false
	}
	var info [unix.SK_MEMINFO_VARS]uint32
	size := uint32(unsafe.Sizeof(info))
	raw.Control(func(fd uintptr) {
		_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_MEMINFO,
			uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
		ok = errno == 0
	})
	return info[unix.SK_MEMINFO_DROPS], ok
}

// ofAnotherUser reports whether process pid exists, and this process may not signal it.
func ofAnotherUser(pid int) bool { return unix.Kill(pid, 0) == unix.EPERM }
