//go:build !linux

package crashlog

import (
	"context"
	"errors"
	"os"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

const supported = false

// now returns the zero position in the server's log, because a failed binary's output is captured only on Linux.
func now() mark { return mark{} }

// openOwn always fails, because the files that capture a failed binary's output are used only on Linux.
func openOwn(string, int) (*os.File, error) { return nil, errors.ErrUnsupported }

// crashOutputFree returns false, because only Linux can show that the application has not used debug.SetCrashOutput.
func crashOutputFree() bool { return false }

// catchCrash does nothing, because the Go runtime's crash reports are copied to a file only on Linux.
func catchCrash(string) {}

// linesBetween returns nil, because reading the server's log between two positions is implemented only on Linux.
func linesBetween(context.Context, mark, mark) []string { return nil }

// A Location is empty, because the output of a server is located only on Linux.
type Location struct{}

// Here returns the empty Location.
func Here() Location { return Location{} }

// Read returns nil.
func (Location) Read(context.Context, binfile.Program) []string { return nil }
