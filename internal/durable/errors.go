package durable

import (
	"errors"
	"syscall"
)

// IsNoSpace reports whether err means that the disk is full or a disk quota is exceeded.
func IsNoSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// NoDescriptor reports whether err means that the process or the system has run out of file descriptors.
func NoDescriptor(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}
