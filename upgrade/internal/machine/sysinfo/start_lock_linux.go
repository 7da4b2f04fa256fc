package sysinfo

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// LockStarts makes every start of the binary p block in [AwaitStart] until unlock is called or this process exits, so
// that no server starts in the middle of a manual rollback. It uses a separate lock file, which only the server's user
// can open.
func LockStarts(p binfile.Program) (unlock func(), err error) {
	path := binfile.StartLockPath(p)
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err
	}

	if err := lockNamedFile(f, path); err != nil {
		f.Close()
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}

	return func() {
		_ = os.Remove(path) // a leftover file is harmless once it is unlocked
		f.Close()
	}, nil
}

// lockNamedFile locks f, which was opened at path. It fails if another process holds the lock, or has just held it.
func lockNamedFile(f *os.File, path string) error {
	err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})

	// The last holder removes the file when it unlocks. If it did so between our open and our lock, we have locked a
	// file without a name, which blocks nobody.
	held, _ := f.Stat()
	named, _ := os.Lstat(path)
	removedByLastHolder := err == nil && !os.SameFile(held, named)
	if errors.Is(err, unix.EAGAIN) || removedByLastHolder { // EAGAIN means that another process holds the lock
		return errors.New("another put-back is running; wait until it has finished")
	}
	return err
}

// AwaitStart blocks while a manual rollback (the put-back command) is changing the files of the binary p; see
// [LockStarts].
func AwaitStart(p binfile.Program) {
	f, err := os.OpenFile(binfile.StartLockPath(p), os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return
	}
	defer f.Close()
	for errors.Is(unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLKW, &unix.Flock_t{Type: unix.F_RDLCK}), unix.EINTR) {
	}
}
