package privilege

import (
	"fmt"
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// CheckCalls returns nil if no seccomp filter forbids the given system calls, which name describes in an error. Each
// must be harmless if all its arguments are -1. The error for a refusal wraps fs.ErrPermission.
//
// Under a filter it forks, so call it only if the calls are really needed.
func CheckCalls(name string, calls ...uintptr) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if !filtered() {
		return nil
	}

	status, err := rehearse(calls)
	if err != nil {
		return fmt.Errorf("test whether the system call filter allows %s: %w", name, err)
	}
	if !status.Exited() || status.ExitStatus() != 0 {
		return fmt.Errorf("a system call filter, such as systemd's SystemCallFilter, forbids %s: %w", name, unix.EPERM)
	}
	return nil
}

func filtered() bool {
	mode, err := unix.PrctlRetInt(unix.PR_GET_SECCOMP, 0, 0, 0, 0)
	if err != nil {
		return err != unix.EINVAL // which means that the kernel was built without seccomp
	}
	return mode != unix.SECCOMP_MODE_DISABLED
}

// rehearse makes the given system calls in a child process, and returns the child's wait status. The caller must have
// locked its thread.
func rehearse(calls []uintptr) (status unix.WaitStatus, err error) {
	// The child has no Go runtime, so no signal handler may run in it. Block all signals during the fork.
	allSignals := fullSignalSet()
	var oldMask unix.Sigset_t
	if err := unix.PthreadSigmask(unix.SIG_SETMASK, &allSignals, &oldMask); err != nil {
		return 0, os.NewSyscallError("sigprocmask", err)
	}
	pid, errno := forkAndCall(calls)
	_ = unix.PthreadSigmask(unix.SIG_SETMASK, &oldMask, nil) // cannot fail, since the same call has just succeeded
	if errno != 0 {
		return 0, os.NewSyscallError("clone", errno)
	}

	for {
		_, err = unix.Wait4(int(pid), &status, unix.WALL, nil)
		if err != unix.EINTR {
			return status, os.NewSyscallError("wait4", err)
		}
	}
}

// fullSignalSet returns the set of all signals, in which every bit is set.
func fullSignalSet() unix.Sigset_t {
	var set unix.Sigset_t
	for i := range set.Val {
		set.Val[i] = ^set.Val[i]
	}
	return set
}

// forkAndCall forks a child that makes the given system calls. The child exits with 1 if a call is denied, and
// otherwise with 0. Being a copy of one thread, it must not grow its stack, allocate or enter the scheduler.
//
//go:nosplit
//go:norace
func forkAndCall(calls []uintptr) (pid uintptr, errno syscall.Errno) {
	// The clone call gets no flags, for two reasons:
	//   - The child then sends no SIGCHLD, which also hides it from an application that reaps all its children.
	//   - The child then shares no memory. Before Linux 5.16, a fatal SIGSYS kills all processes that share memory.
	pid, _, errno = syscall.RawSyscall6(unix.SYS_CLONE, 0, 0, 0, 0, 0, 0)
	if errno != 0 || pid != 0 {
		return pid, errno
	}

	// Only the child gets here. Forbid its core dump, which would contain the server's memory.
	syscall.RawSyscall6(unix.SYS_PRCTL, unix.PR_SET_DUMPABLE, 0, 0, 0, 0, 0)

	// Invalid arguments make each call harmless.
	const invalid = ^uintptr(0)
	var code uintptr
	for _, call := range calls {
		_, _, errno = syscall.RawSyscall6(call, invalid, invalid, invalid, invalid, invalid, invalid)
		if errno == unix.EPERM || errno == unix.EACCES {
			code = 1
		}
	}

	// The child must never return to the caller, even if the exit call fails.
	for {
		syscall.RawSyscall6(unix.SYS_EXIT_GROUP, code, 0, 0, 0, 0, 0)
	}
}
