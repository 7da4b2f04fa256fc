//go:build linux || darwin || freebsd || netbsd || openbsd || dragonfly

package durable

import (
	"errors"
	"os"
	"syscall"
)

// Flock locks f until it is closed. It does not wait: the error wraps ErrLocked if
// somebody else has the lock, and errors.ErrUnsupported where there are no such locks.
//
// The lock belongs to the open file, not to the process. So it keeps out a second open
// file of the same process too, and the kernel frees it whatever ends the process.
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

// Flocked reports whether somebody else holds the lock of Flock on f. If not, f has a shared lock until it is closed.
func Flocked(f *os.File) bool {
	return errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}
