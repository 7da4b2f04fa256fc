//go:build !unix

package guard

import (
	"errors"
	"fmt"
)

func (s *Started) ExecAgain([]string) error {
	return fmt.Errorf("cannot exec %s on this platform: %w", s.Program.Path, errors.ErrUnsupported)
}

func closeAllOnExec() {}
