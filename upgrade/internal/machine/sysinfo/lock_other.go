//go:build !linux

package sysinfo

import (
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A ProgramLock is how servers that run from one file know of each other. There
// are none on this operating system.
type ProgramLock struct{}

func Hold(p binfile.Program) (*ProgramLock, error) {
	return nil, fmt.Errorf("upgrade: lock %s: %w", p.Path, errors.ErrUnsupported)
}

// Locked is always false: nobody has a lock.
func Locked(string) bool { return false }

func Adopt(binfile.Program, int) *ProgramLock { return nil }

func (*ProgramLock) Fd() int { return -1 }

func (*ProgramLock) Besides() bool { return false }

func (*ProgramLock) Shared() (bool, error) { return false, errors.ErrUnsupported }

func (*ProgramLock) Close() error { return nil }
