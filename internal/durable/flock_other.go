//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package durable

import (
	"errors"
	"os"
)

// Flock fails: this operating system has no such locks.
func Flock(*os.File) error { return errors.ErrUnsupported }

// Flocked is always false.
func Flocked(*os.File) bool { return false }
