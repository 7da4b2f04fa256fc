//go:build !unix

package archive

import (
	"errors"
	"syscall"
)

// noSpace reports whether err means that the disk is full.
func noSpace(err error) bool {
	const handleDiskFull, diskFull = 39, 112 // Windows error codes
	var code syscall.Errno
	if errors.As(err, &code) && (code == handleDiskFull || code == diskFull) {
		return true
	}
	return errors.Is(err, syscall.ENOSPC)
}
