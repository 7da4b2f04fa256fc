//go:build !linux

package faults

import (
	"errors"
	"fmt"
)

// dropCapabilities always fails, because only Linux has process capabilities to drop.
func dropCapabilities() error {
	return fmt.Errorf("give capabilities up: %w", errors.ErrUnsupported)
}
