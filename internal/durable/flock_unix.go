//go:build linux || darwin || freebsd || netbsd || openbsd || dragonfly

package durable

import (
	"errors"
	"os"
	"syscall"
)

// Flock takes an exclusive lock on f until f is closed. It does not block: the error wraps [ErrLocked] if the lock is
// already held, and errors.ErrUnsupported if locks are not supported.
//
// The lock belongs to the open file, not to the process. It therefore also excludes other open files of the same
// process. The kernel releases it when the process exits for any reason.
func Flock(f *os.File) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	cerr := conn.Control(func(fd uintptr) {
		for {
			if err = syscall.Flock(int(fd), syscall.LOCK_EX|syscall.LOCK_NB); !errors.Is(err, syscall.EINTR) {
				return
			}
		}
	})
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return ErrLocked
	}
	return errors.Join(cerr, err)
}

// Flocked reports whether another open file holds an exclusive lock on f. If not, f keeps a shared lock until it is
// closed.
func Flocked(f *os.File) bool {
	return errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}
