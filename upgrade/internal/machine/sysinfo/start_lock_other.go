//go:build !linux

package sysinfo

import (
	"errors"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// LockStarts is for put-back, which works on Linux only.
func LockStarts(binfile.Program) (unlock func(), err error) { return nil, errors.ErrUnsupported }

// AwaitStart returns at once.
func AwaitStart(binfile.Program) {}
