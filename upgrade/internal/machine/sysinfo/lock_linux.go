package sysinfo

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A ProgramLock is how servers that run from one file know of each other. Each
// holds a shared lock on that very file, not on a name beside it: nothing is
// left behind, a new program is another file, and a process that merely runs a
// command of the same program holds none.
//
// It is an open file description lock, fcntl_locking(2): asking who else has
// one disturbs nobody, it does not depend on the process, and it ends with the
// descriptor, so that an exec in place lets go of it.
type ProgramLock struct{ file *os.File }

// Hold locks the running program until Close, or until the process is replaced
// or ends. Servers do it for as long as they run; commands do not. The error
// wraps errors.ErrUnsupported where there are no such locks.
func Hold(p binfile.Program) (*ProgramLock, error) {
	path := p.Path
	if _, same := RunningFile(p.Info); same {
		path = "/proc/self/exe" // also if something else has the name by now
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

// Adopt takes over the lock on the running program that Probe holds as fd.
func Adopt(p binfile.Program, fd int) *ProgramLock {
	var s unix.Stat_t
	own, ok := p.Info.Sys().(*syscall.Stat_t)
	if fd < 0 || unix.Fstat(fd, &s) != nil || !ok || s.Dev != own.Dev || s.Ino != own.Ino {
		return nil
	}
	return &ProgramLock{file: os.NewFile(uintptr(fd), p.Path)}
}

// Fd is for adopt; -1 without a lock.
func (l *ProgramLock) Fd() int {
	if l == nil {
		return -1
	}
	return int(l.file.Fd())
}

// Besides reports whether another server holds a lock on the same file, as far as
// that can be told.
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

// locked reports whether somebody else forbids a lock for writing.
func locked(f *os.File) (bool, error) {
	q := unix.Flock_t{Type: unix.F_WRLCK}
	conn, err := f.SyscallConn() // unlike Fd, safe beside a Close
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

// Close gives the lock up, if there is one.
func (l *ProgramLock) Close() error {
	if l == nil {
		return nil
	}
	return l.file.Close()
}
