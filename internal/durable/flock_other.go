//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package durable

import (
	"errors"
	"os"
)

// Flock returns errors.ErrUnsupported, because this operating system has no flock(2).
func Flock(*os.File) error { return errors.ErrUnsupported }

// Flocked always returns false, because this operating system has no flock(2).
func Flocked(*os.File) bool { return false }
