//go:build !linux

package crashlog

import (
	"context"
	"errors"
	"os"
)

const supported = false

func now() mark                                         { return mark{} }
func openOwn(string, int) (*os.File, error)             { return nil, errors.ErrUnsupported }
func crashOutputFree() bool                             { return false }
func catchCrash(string)                                 {}
func linesBetween(context.Context, mark, mark) []string { return nil }
