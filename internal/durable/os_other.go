//go:build !linux

package durable

import (
	"errors"
	"syscall"
)

func (f *osFile) Allocate(int64) error { return nil }

func (f *osFile) Share(syscall.Conn) error { return errors.ErrUnsupported }

func (f *osFile) Xattrs() (map[string][]byte, error) { return nil, nil }

func (f *osFile) SetXattr(string, []byte) error { return errors.ErrUnsupported }
