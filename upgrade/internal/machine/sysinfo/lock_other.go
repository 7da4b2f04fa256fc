//go:build !linux

package sysinfo

import (
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A ProgramLock lets servers that run the same binary detect each other. It is not supported on this operating system.
type ProgramLock struct{}

// Hold always fails, because the lock by which servers of the same binary detect each other exists only on Linux.
func Hold(p binfile.Program) (*ProgramLock, error) {
	return nil, fmt.Errorf("upgrade: lock %s: %w", p.Path, errors.ErrUnsupported)
}

// Locked always returns false, since this operating system has no such locks.
func Locked(string) bool { return false }

// Besides returns false, since other servers that run the same binary cannot be detected on this operating system.
func (*ProgramLock) Besides() bool { return false }

// Shared always fails, because other servers that run the same binary can be detected only on Linux.
func (*ProgramLock) Shared() (bool, error) { return false, errors.ErrUnsupported }

// Close does nothing, because there is no lock on the binary to release on this operating system.
func (*ProgramLock) Close() error { return nil }
