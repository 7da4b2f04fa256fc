package pidfd

import (
	"errors"
	"unsafe"

	"github.com/leaderlast/leaderlast/internal/procstat"
	"golang.org/x/sys/unix"
)

// Unknown is the fate of no process: it has stopped, and has not.
const Unknown = ^unix.WaitStatus(0)

// Await returns when no thread of the process is left.
func Await(fd int) {
	fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	for {
		if n, err := unix.Poll(fds, -1); n > 0 || err != nil && !errors.Is(err, unix.EINTR) {
			return
		}
	}
}

// Exiting reports whether the process has begun to exit, or cannot be seen.
func Exiting(pid int) bool {
	const exiting = 0x4 // PF_EXITING in linux/sched.h
	s := procstat.Of(pid)
	return s.State == "" || s.Flags&exiting != 0
}

// Debugged reports whether a debugger has stopped the process. seen is false if that cannot be told.
func Debugged(pid int) (stopped, seen bool) {
	s := procstat.Of(pid)
	return s.State == "t", s.State != ""
}

// Fate is how the process ended that had the number pid and that fd stands for, Unknown
// if the kernel does not tell. Once its parent has asked, those before 6.15 do not.
func Fate(pid, fd int) unix.WaitStatus {
	s := procstat.Of(pid)
	if s.State != "Z" || s.ExitCode < 0 {
		return past(fd) // it was reaped, and another process may have the number
	}
	return unix.WaitStatus(s.ExitCode)
}

// past is how a process ended that is gone altogether: the kernel keeps that for who
// has it open (PIDFD_GET_INFO in linux/pidfd.h).
func past(fd int) unix.WaitStatus {
	const (
		getInfo = 0xc040ff0b // of the first 64 bytes
		exit    = 1 << 3     // PIDFD_INFO_EXIT, asked for and answered in mask
	)
	var info struct {
		mask, cgroup uint64
		ids          [11]uint32
		exitCode     int32
	}
	info.mask = exit
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), getInfo, uintptr(unsafe.Pointer(&info))); errno != 0 || info.mask&exit == 0 {
		return Unknown
	}
	return unix.WaitStatus(info.exitCode)
}
