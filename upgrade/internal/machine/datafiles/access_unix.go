//go:build unix

package datafiles

import (
	"io/fs"

	"golang.org/x/sys/unix"
)

// mayWrite says why this process cannot make files in dir, nil if it can.
func mayWrite(dir string) error { return access("write", dir, unix.W_OK|unix.X_OK) }

// mayRead says why it cannot read the file at path, without opening it.
func mayRead(path string) error { return access("read", path, unix.R_OK) }

func access(op, path string, mode uint32) error {
	if err := unix.Faccessat(unix.AT_FDCWD, path, mode, unix.AT_EACCESS); err != nil {
		return &fs.PathError{Op: op, Path: path, Err: err}
	}
	return nil
}
