//go:build !linux

package faults

import (
	"errors"
	"fmt"
)

func dropCapabilities() error {
	return fmt.Errorf("give capabilities up: %w", errors.ErrUnsupported)
}
