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

// Exec replaces this process with the binary at path, using the arguments and umask of s. It first changes to dir,
// unless dir is "". Exec returns only on failure, and then restores the state of the process.
func (s Start) Exec(path, dir string, env []string) (err error) {
	if dir != "" {
		previousDir, getwdErr := os.Getwd()
		if err := os.Chdir(dir); err != nil {
			return fmt.Errorf("change to the original working directory: %w", err)
		}
		defer func() {
			if getwdErr == nil { // otherwise the previous directory has been removed
				err = errors.Join(err, os.Chdir(previousDir))
			}
		}()
	}

	restoreUmask := s.setUmask()
	defer restoreUmask()

	// syscall.Exec resets the open-file limit to its initial value, and does not restore it on failure.
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) == nil {
		defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &files)
	}

	restartTimers := stopTimers()
	defer restartTimers()
	return os.NewSyscallError("execve", syscall.Exec(path, s.Args, env))
}

// ForkExec is like syscall.ForkExec, but uses the arguments and umask of s. Without attr.Dir, the child may start in
// the working directory of an earlier call.
func (s Start) ForkExec(path string, attr *syscall.ProcAttr) (pid int, err error) {
	done := make(chan struct{})
	process.forkOnce.Do(func() {
		process.forks = make(chan func())
		go runForks(process.forks)
	})
	process.forks <- func() {
		defer close(done)
		defer s.setUmask()()
		pid, err = syscall.ForkExec(path, s.Args, attr)
	}
	<-done
	return pid, os.NewSyscallError("execve", err)
}

// runForks calls each function on a thread with a private umask, if possible, so that the server's files keep theirs.
// It never returns: the thread would exit, and Linux would send Pdeathsig to the children that it has ever started.
func runForks(forks <-chan func()) {
	private := false
	for fork := range forks {
		if !private {
			runtime.LockOSThread()
			private = unshareUmask()
			if !private {
				runtime.UnlockOSThread()
			}
		}
		fork()
	}
}

func (s Start) setUmask() (undo func()) {
	if s.Umask == nil {
		return func() {}
	}
	was := unix.Umask(*s.Umask)
	return func() { unix.Umask(was) }
}

// readUmask returns the umask. It can only be read by setting it, so a restrictive one is set for a moment.
func readUmask() *int {
	mask := unix.Umask(0o077)
	unix.Umask(mask)
	return &mask
}

// enterable returns an error if this process cannot change to the directory dir.
func enterable(dir string) error { return unix.Access(dir, unix.X_OK) }
