//go:build !linux

package sysinfo

import (
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A ProgramLock lets servers that run the same binary detect each other. It is not supported on this operating system.
type ProgramLock struct{}

func Hold(p binfile.Program) (*ProgramLock, error) {
	return nil, fmt.Errorf("upgrade: lock %s: %w", p.Path, errors.ErrUnsupported)
}

// Locked always returns false, since this operating system has no such locks.
func Locked(string) bool { return false }

// Adopt returns nil, since there is no lock on the binary to take over on this operating system.
func Adopt(binfile.Program, int) *ProgramLock { return nil }

func (*ProgramLock) Fd() int { return -1 }

// Besides returns false, since other servers that run the same binary cannot be detected on this operating system.
func (*ProgramLock) Besides() bool { return false }

func (*ProgramLock) Shared() (bool, error) { return false, errors.ErrUnsupported }

func (*ProgramLock) Close() error { return nil }
