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
	Out    io.Writer // human-readable output
	Dir    string
	Binary string   // path of the binary
	Env    []string // added to the environment of its commands
	Module string   // the directory below Source in which Build runs; "" for the library's own module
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

// Build compiles the package pkg in the directory from [Source] to the file out. values are assignments for the
// linker's -X flag, such as "main.version=1.0.0".
func (s *Scene) Build(ctx context.Context, out, pkg string, values ...string) error {
	source, err := Source()
	if err != nil {
		return err
	}
	flags := "-s -w"
	for _, v := range values {
		flags += " -X " + v
	}
	// Omit -trimpath, so that the packages compiled for the demo itself are reused from the build cache.
	cmd := exec.CommandContext(ctx, "go", "build", "-mod=readonly", "-buildvcs=false",
		"-ldflags", flags, "-o", out, pkg)
	cmd.Dir = filepath.Join(source, s.Module)
	// With GOTMPDIR, the files of an interrupted build are removed with the demo's directory.
	cmd.Env = append(os.Environ(), "GOWORK=off", "GOTMPDIR="+s.Dir)
	Interruptible(cmd)
	if text, err := cmd.CombinedOutput(); errors.Is(err, exec.ErrNotFound) {
		return errors.New("the demo builds two versions of this server, and there is no go command: " +
			"install Go (https://go.dev/dl), and have it in PATH")
	} else if err != nil {
		return fmt.Errorf("build %s in %s: %w\n%s", filepath.Base(out), source, err, text)
	}
	return nil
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

// Prepare returns an unstarted command that runs the demo's binary with args, and is interrupted when ctx is done.
func (s *Scene) Prepare(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.Binary, args...)
	cmd.Dir = s.Dir
	cmd.Env = append(os.Environ(), s.Env...)
	Interruptible(cmd)
	return cmd
}

// Interruptible shields cmd from Ctrl-C, and interrupts it when its context is done instead. Otherwise cmd could fail
// before the demo knows the reason.
func Interruptible(cmd *exec.Cmd) {
	detach(cmd)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 5 * time.Second
}

// AwaitInterrupt waits up to a second for ctx to be cancelled, if err means that a signal killed a command. Ctrl-C can
// reach a command just before it gets its own process group, and the demo may notice the signal slightly later.
func AwaitInterrupt(ctx context.Context, err error) {
	var exit *exec.ExitError
	if errors.As(err, &exit) && !exit.Exited() {
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}
