package show

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// A Scene is the environment of a demo: its output, the directory for its files, and the binary whose commands it
// shows.
type Scene struct {
	Product    string
	Module     string   // the directory below Source in which Build runs; "" for the library's own module
	InstallDir string   // the directory below Dir that has Binary
	JSON       bool     // print the summary as one JSON object, and nothing else
	Keep       bool     // leave the servers running
	Env        []string // added to the environment of its commands

	// Link, if set, takes the place of the go command in Build. A test uses it to link only once.
	Link func(out string, values ...string) error

	// The driver sets these before the first step.
	Out    io.Writer // human-readable output
	Dir    string
	Binary string // path of the binary
}

// Say prints a formatted line, prefixed with a mark such as "✓".
func (s *Scene) Say(mark, format string, args ...any) {
	fmt.Fprintf(s.Out, "%s %s\n", mark, fmt.Sprintf(format, args...))
}

// Took formats the time since begin, rounded to seconds.
func Took(begin time.Time) string {
	if d := time.Since(begin); d >= time.Second {
		return d.Round(time.Second).String()
	}
	return "under 1s"
}

// Command runs the demo's binary with args, and prints the command line and its output.
func (s *Scene) Command(ctx context.Context, args ...string) error {
	name := filepath.Base(s.Binary) + " " + strings.Join(args, " ")
	fmt.Fprintf(s.Out, "\n$ %s\n", name)
	cmd := s.Prepare(ctx, args...)
	cmd.Stdout = s.Out
	cmd.Stderr = s.Out
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// Operate runs upgrade commands in order. It prints each with its output, and then an empty line.
func (s *Scene) Operate(ctx context.Context, commands ...[]string) error {
	for _, args := range commands {
		if err := s.Command(ctx, append([]string{"upgrade"}, args...)...); err != nil {
			return err
		}
	}
	fmt.Fprintln(s.Out)
	return nil
}

// Prepare returns an unstarted command that runs the demo's binary with args, and is interrupted when ctx is done.
func (s *Scene) Prepare(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.Binary, args...)
	cmd.Dir = s.Dir
	cmd.Env = append(os.Environ(), s.Env...)
	interruptible(cmd)
	return cmd
}

// interruptible shields cmd from Ctrl-C, and interrupts it when its context is done instead. Otherwise cmd could fail
// before the demo knows the reason.
func interruptible(cmd *exec.Cmd) {
	detach(cmd)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 5 * time.Second
}

// awaitInterrupt waits up to a second for ctx to be cancelled, if err means that a signal killed a command. Ctrl-C can
// reach a command just before it gets its own process group, and the demo may notice the signal slightly later.
func awaitInterrupt(ctx context.Context, err error) {
	var exit *exec.ExitError
	if errors.As(err, &exit) && !exit.Exited() {
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}
