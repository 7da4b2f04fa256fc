//go:build unix

package startup

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// Exec replaces this process by the program at path, started as s says, in dir unless that is
// "". It returns only if that failed, and leaves the process as it was.
func (s Start) Exec(path, dir string, env []string) (err error) {
	if dir != "" {
		back, unknown := os.Getwd()
		if err := os.Chdir(dir); err != nil {
			return fmt.Errorf("change to the original working directory: %w", err)
		}
		defer func() {
			if unknown == nil { // else it had been removed
				err = errors.Join(err, os.Chdir(back))
			}
		}()
	}
	defer s.setUmask()()
	// syscall.Exec lowers this limit to that of the start, and leaves it there if it fails.
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) == nil {
		defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &files)
	}
	defer stopTimers()()
	return os.NewSyscallError("execve", syscall.Exec(path, s.Args, env))
}

// ForkExec is syscall.ForkExec with the arguments and the umask of the start.
func (s Start) ForkExec(path string, attr *syscall.ProcAttr) (pid int, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		// A thread with a umask of its own ends with this goroutine. Where there can be
		// none, files that the server makes during the fork get the umask of the start.
		runtime.LockOSThread()
		if s.Umask == nil || !unshareUmask() {
			defer runtime.UnlockOSThread()
		}
		defer s.setUmask()()
		pid, err = syscall.ForkExec(path, s.Args, attr)
	}()
	<-done
	return pid, os.NewSyscallError("execve", err)
}

func (s Start) setUmask() (undo func()) {
	if s.Umask == nil {
		return func() {}
	}
	was := unix.Umask(*s.Umask)
	return func() { unix.Umask(was) }
}

// readUmask has to set the umask to learn it, and sets one that gives nothing away.
func readUmask() *int {
	mask := unix.Umask(0o077)
	unix.Umask(mask)
	return &mask
}

func enterable(dir string) error { return unix.Access(dir, unix.X_OK) }
