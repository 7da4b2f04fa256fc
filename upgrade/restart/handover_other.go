//go:build !unix

package restart

import (
	"context"
	"errors"
	"fmt"
	"runtime"
)

// checkHandOver always fails, because a restart that passes the sockets to a new process is implemented only on Unix.
func (s *Sockets) checkHandOver(context.Context, HandOverConfig, string) error {
	return fmt.Errorf("restart: hand-over: %s cannot pass sockets to a child, let a supervisor restart the server: %w", runtime.GOOS, errors.ErrUnsupported)
}

// restartHandOver always fails, because a restart that passes the sockets to a new process is implemented only on Unix.
func (s *Sockets) restartHandOver(ctx context.Context, c HandOverConfig, path string) error {
	return s.checkHandOver(ctx, c, path)
}

// checkSecondProcess always fails, because a hand-over is implemented only on Unix.
func checkSecondProcess(context.Context) error { return errors.ErrUnsupported }

// awaitSelfConnection returns false, because only a hand-over needs it.
func (s *Sockets) awaitSelfConnection(context.Context) bool { return false }

// claimLink returns no connection to an old process, because this platform has no restart by hand-over.
func claimLink(*link, int) *parentProcess { return nil }
