//go:build !linux

package sysinfo

import (
	"errors"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// LockStarts would delay starts of the server during a manual rollback, which is supported only on Linux.
func LockStarts(binfile.Program) (unlock func(), err error) { return nil, errors.ErrUnsupported }

// AwaitStart returns at once, since the manual rollback that it would wait for is supported only on Linux.
func AwaitStart(binfile.Program) {}
