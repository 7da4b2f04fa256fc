package sysinfo

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A ProgramLock lets servers that run the same binary detect each other. Each holds a shared lock on the binary itself
// rather than on a lock file, so nothing is left behind and a new binary starts out unlocked. A process that only runs
// a subcommand holds no lock.
//
// It is an open file description lock (see fcntl_locking(2)). It can be queried without side effects and belongs to the
// descriptor rather than the process, so an exec releases it.
type ProgramLock struct{ file *os.File }

// Hold takes a shared lock on the running binary p, which lasts until Close, exec or exit. Servers hold it for as long
// as they run; subcommands do not take it. The error wraps errors.ErrUnsupported on systems without such locks.
func Hold(p binfile.Program) (*ProgramLock, error) {
	path := p.Path
	if _, same := RunningFile(p.Info); same {
		path = "/proc/self/exe" // works even if another file has replaced the binary
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("upgrade: lock %s: %w", p.Path, err)
	}

	info, err := f.Stat()
	if err == nil && !os.SameFile(info, p.Info) {
		err = fmt.Errorf("the file has been replaced: %w", os.ErrNotExist)
	}
	if err == nil {
		err = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK})
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("upgrade: lock %s: %w", p.Path, err)
	}
	return &ProgramLock{file: f}, nil
}

// Besides reports whether another server is known to hold a lock on the same binary. It returns false if l is nil or
// the query fails.
func (l *ProgramLock) Besides() bool {
	if l == nil {
		return false
	}
	shared, err := l.Shared()
	return err == nil && shared
}

// Shared reports whether another server holds a lock on the same file now.
func (l *ProgramLock) Shared() (bool, error) {
	return locked(l.file)
}

// locked reports whether the file is locked through any open file description other than f.
func locked(f *os.File) (bool, error) {
	q := unix.Flock_t{Type: unix.F_WRLCK}
	conn, err := f.SyscallConn() // unlike Fd, safe to call concurrently with Close
	if err == nil {
		closed := conn.Control(func(fd uintptr) { err = unix.FcntlFlock(fd, unix.F_OFD_GETLK, &q) })
		err = errors.Join(err, closed)
	}
	if err != nil {
		return false, fmt.Errorf("upgrade: ask for locks on %s: %w", f.Name(), err)
	}
	return q.Type != unix.F_UNLCK, nil
}

// Locked reports whether a server holds a lock on the file at path.
func Locked(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	is, err := locked(f)
	return err == nil && is
}

// Close releases the lock. It does nothing if l is nil.
func (l *ProgramLock) Close() error {
	if l == nil {
		return nil
	}
	return l.file.Close()
}
