//go:build !unix

package guard

import (
	"errors"
	"fmt"
)

// ExecAgain always fails, because only Unix can replace this process with the installed binary.
func (s *Started) ExecAgain([]string) error {
	return fmt.Errorf("cannot exec %s on this platform: %w", s.Program.Path, errors.ErrUnsupported)
}

// closeAllOnExec does nothing, because this platform has no exec across which file descriptors could leak.
func closeAllOnExec() {}
