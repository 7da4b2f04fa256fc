//go:build unix

package archive

import (
	"errors"
	"syscall"
)

// noSpace reports whether err means that the disk is full or the quota is exceeded.
func noSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
