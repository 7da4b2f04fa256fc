//go:build !unix

package restart

import (
	"context"
	"errors"
	"fmt"
	"runtime"
)

// checkExec always fails, because only Unix can restart by replacing the binary of a running process.
func (s *Sockets) checkExec(context.Context, string) error {
	return fmt.Errorf("restart: exec: %s cannot replace the binary of a process, let a supervisor restart the server: %w", runtime.GOOS, errors.ErrUnsupported)
}

// restartExec always fails, because only Unix can restart by replacing the binary of a running process.
func (s *Sockets) restartExec(ctx context.Context, path string) error { return s.checkExec(ctx, path) }

// lend always fails, because this platform cannot share sockets with the watchdog process.
func (s *Sockets) lend(int, int, func(string, []int) error) error { return errors.ErrUnsupported }
