//go:build !unix

package guard

import (
	"errors"
	"fmt"
)

func (s *Started) ExecAgain([]string) error {
	return fmt.Errorf("a process cannot become %s here: %w", s.Program.Path, errors.ErrUnsupported)
}
