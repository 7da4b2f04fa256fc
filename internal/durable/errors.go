package durable

import (
	"errors"
	"syscall"
)

// NoRoom reports whether err says that a disk, or somebody's share of it, is full.
func NoRoom(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// NoDescriptor reports whether err says that no more files can be open at this moment.
func NoDescriptor(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}
