//go:build !linux

package durable

import (
	"errors"
	"syscall"
)

// Allocate does nothing, because reserving disk space is implemented only on Linux.
func (f *osFile) Allocate(int64) error { return nil }

// Share always fails, because copy-on-write clones of files are implemented only on Linux.
func (f *osFile) Share(syscall.Conn) error { return errors.ErrUnsupported }

// Xattrs returns no extended attributes, because reading them is implemented only on Linux.
func (f *osFile) Xattrs() (map[string][]byte, error) { return nil, nil }

// SetXattr always fails, because setting extended attributes is implemented only on Linux.
func (f *osFile) SetXattr(string, []byte) error { return errors.ErrUnsupported }
