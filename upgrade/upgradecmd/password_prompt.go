package upgradecmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	xterm "golang.org/x/term"
)

// askSecret prompts for a line of input without echoing it.
func (s *session) askSecret(ctx context.Context, question string) (string, error) {
	stdin, isFile := s.cmd.InOrStdin().(*os.File)
	if !isFile || !xterm.IsTerminal(int(stdin.Fd())) {
		return s.ask(ctx, nil, question)
	}
	fd := int(stdin.Fd())

	if _, err := io.WriteString(s.err, question); err != nil {
		return "", fmt.Errorf("ask: %w", err)
	}

	// ReadPassword turns the echo off until it returns. After an interruption it stays blocked until the process exits,
	// so this function restores the echo itself.
	before, err := xterm.GetState(fd)
	if err != nil {
		return "", fmt.Errorf("ask: %w", err)
	}
	var readReturned atomic.Bool
	defer func() {
		// After an early interruption, ReadPassword may not have turned the echo off yet. Wait until it has, or else it
		// would do so after the Restore.
		awaitEchoOff(fd, before, &readReturned)
		_ = xterm.Restore(fd, before)
		_, _ = io.WriteString(s.err, "\n")
	}()

	return s.read(ctx, func() (string, error) {
		defer readReturned.Store(true)
		secret, err := xterm.ReadPassword(fd)
		return string(secret), err
	})
}

// awaitEchoOff waits for up to a second, until the terminal fd has left the state before, or readReturned is set.
func awaitEchoOff(fd int, before *xterm.State, readReturned *atomic.Bool) {
	deadline := time.Now().Add(time.Second)
	for !readReturned.Load() && time.Now().Before(deadline) {
		now, err := xterm.GetState(fd)
		if err != nil || *now != *before {
			return
		}
		time.Sleep(time.Millisecond)
	}
}
