//go:build !linux

package host

import (
	"errors"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/program"
)

// LockStarts is for put-back, which works on Linux only.
func LockStarts(program.Program) (unlock func(), err error) { return nil, errors.ErrUnsupported }

// AwaitStart returns at once.
func AwaitStart(program.Program) {}
