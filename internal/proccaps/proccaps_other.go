//go:build !linux

package proccaps

import (
	"errors"
	"fmt"
)

// OfProcess returns an error that wraps errors.ErrUnsupported.
func OfProcess() (Process, error) {
	return Process{}, fmt.Errorf("capabilities: of a process: %w", errors.ErrUnsupported)
}
