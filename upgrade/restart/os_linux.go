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

// processStart is startOf this process, in whatever name space.
func processStart() string { return procstat.Read("/proc/self").StartTime }

// startOf returns when process pid started, in ticks since the boot: with the PID
// that names the process.
func startOf(pid int) string { return procstat.Of(pid).StartTime }

// monotonic is in nanoseconds, on a clock that all programs of the machine share.
func monotonic() int64 {
	var ts unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts) != nil {
		return 0
	}
	return ts.Nano()
}

func noExec(path string) bool {
	var st unix.Statfs_t
	return unix.Statfs(path, &st) == nil && st.Flags&unix.ST_NOEXEC != 0
}

// controlSignals are the signals that ask a server for something other than its end,
// and whose default is its end.
func controlSignals() []syscall.Signal {
	return []syscall.Signal{syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2}
}

// sigaction has room for the kernel's structure on every architecture.
type sigaction [16]uintptr

// ignoreSignals makes the passing signals ignored in the kernel's eyes, which
// exec keeps, and tells which were not before. The ending ones end the process from here
// on: who has asked for them is about to be gone. Package os/signal cannot do it: its
// Ignore forgets what the host has asked to be notified of, and there would be
// no way back when the exec fails.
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
		if setAction(sig, nil, was) == nil && was[0] != sigIgnore && setAction(sig, &sigaction{}, nil) == nil {
			old[sig] = was
		}
	}
	return ignored, func() {
		for sig, was := range old {
			setAction(sig, was, nil)
		}
	}
}

// restoreIgnored gives signals that are still ignored, because the host has not
// asked for them by now, their default meaning back: children inherit it.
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

// canSetActions is false where the handler is not the first word of the kernel's
// structure.
func canSetActions() bool { return !strings.HasPrefix(runtime.GOARCH, "mips") }

func setAction(sig syscall.Signal, act, old *sigaction) error {
	const setSize = 8 // of the kernel's signal set
	_, _, errno := unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(sig),
		uintptr(unsafe.Pointer(act)), uintptr(unsafe.Pointer(old)), setSize, 0, 0)
	if errno != 0 {
		return errno
	}
	return nil
}

// dropCount returns how many datagrams the kernel has dropped for a socket since it was opened. The
// count wraps around. Linux tells it from 4.12 on.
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
