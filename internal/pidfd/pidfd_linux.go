package pidfd

import (
	"errors"
	"os"
	"strconv"
	"time"
	"unsafe"

	"github.com/leaderlast/leaderlast/internal/procstat"
	"golang.org/x/sys/unix"
)

// Unknown means that an exit status is not available. No real process has this status.
const Unknown = ^unix.WaitStatus(0)

// Available reports whether this process can have pidfds that [Await] works with. They require Linux 5.3: version 5.2
// creates them at a fork, but cannot poll them. A seccomp filter may also forbid them.
func Available() bool {
	fd, err := unix.PidfdOpen(os.Getpid(), 0)
	if err != nil {
		return false
	}
	unix.Close(fd)
	return true
}

// Await blocks until all threads of the process with the pidfd fd have exited.
func Await(fd int) {
	fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	for {
		n, err := unix.Poll(fds, -1)
		failed := err != nil && !errors.Is(err, unix.EINTR)
		if n > 0 || failed {
			return
		}
	}
}

// Exiting reports whether the process has begun to exit. seen is false if its state cannot be read.
func Exiting(pid int) (exiting, seen bool) {
	const flag = 0x4 // PF_EXITING in linux/sched.h
	s := procstat.Of(pid)
	return s.Flags&flag != 0, s.State != ""
}

// Debugged reports whether a debugger has stopped the process. seen is false if its state cannot be read.
func Debugged(pid int) (stopped, seen bool) {
	s := procstat.Of(pid)
	return s.State == "t", s.State != ""
}

// ExitStatus returns the exit status of the process with the given PID and pidfd, or [Unknown]. Before Linux 6.15, the
// status is only available until the parent has reaped the process. If /proc denies access to the process, it is only
// available afterwards, for which ExitStatus waits up to a second.
func ExitStatus(pid, fd int) unix.WaitStatus {
	// /proc shows the exit code 0 to a reader without permission. This link needs the same permission.
	_, err := os.Readlink("/proc/" + strconv.Itoa(pid) + "/exe")
	stat := procstat.Of(pid)
	trueZero := stat.ExitCode == 0 && !os.IsPermission(err)
	codeKnown := stat.ExitCode > 0 || trueZero
	if stat.State == "Z" && codeKnown {
		return unix.WaitStatus(stat.ExitCode)
	}

	// The signal 0 can be sent until the parent has reaped the process.
	for try := 0; try < 200 && unix.PidfdSendSignal(fd, 0, nil, 0) == nil; try++ {
		time.Sleep(5 * time.Millisecond)
	}
	return reapedStatus(fd)
}

// reapedStatus returns the exit status of a process that has been reaped, or Unknown. The kernel keeps the status for
// holders of a pidfd (PIDFD_GET_INFO in linux/pidfd.h).
func reapedStatus(fd int) unix.WaitStatus {
	const (
		getInfo = 0xc040ff0b // PIDFD_GET_INFO for a 64-byte struct
		exit    = 1 << 3     // PIDFD_INFO_EXIT, asked for and answered in mask
	)
	var info struct {
		mask, cgroup uint64
		ids          [11]uint32
		exitCode     int32
	}
	info.mask = exit
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), getInfo, uintptr(unsafe.Pointer(&info)))
	if errno != 0 || info.mask&exit == 0 {
		return Unknown
	}
	return unix.WaitStatus(info.exitCode)
}
