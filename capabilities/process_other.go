//go:build !linux

package capabilities

import (
	"errors"
	"fmt"
)

// String returns "", because only Linux has capabilities.
func (s Set) String() string { return "" }

// OfFile returns the empty set, because only Linux has file capabilities.
func OfFile(path string) (Set, error) { return 0, nil }

// OfProcess returns an error that wraps errors.ErrUnsupported.
func OfProcess() (Process, error) {
	return Process{}, fmt.Errorf("capabilities: of a process: %w", errors.ErrUnsupported)
}
