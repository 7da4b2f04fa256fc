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

// A Scene is where a demo plays: a directory that everything lies in, and a
// program whose commands are shown.
type Scene struct {
	Out     io.Writer // what people read
	Dir     string
	Program string   // path
	Env     []string // besides the present one, for its commands
	Module  string   // the directory below Source in which Build runs; "" for the library's own module
}

// Say prints a line.
func (s *Scene) Say(mark, format string, args ...any) {
	fmt.Fprintf(s.Out, "%s %s\n", mark, fmt.Sprintf(format, args...))
}

// Took says how long something took that began then.
func Took(begin time.Time) string {
	if d := time.Since(begin); d >= time.Second {
		return d.Round(time.Second).String()
	}
	return "under 1s"
}

// Build makes the program out from the source of pkg, which Source finds. The
// values are set when it is linked: "main.version=1.0.0".
func (s *Scene) Build(ctx context.Context, out, pkg string, values ...string) error {
	source, err := Source()
	if err != nil {
		return err
	}
	flags := "-s -w"
	for _, v := range values {
		flags += " -X " + v
	}
	// Without -trimpath the build cache has all of it, from the build of this very program.
	cmd := exec.CommandContext(ctx, "go", "build", "-mod=readonly", "-buildvcs=false",
		"-ldflags", flags, "-o", out, pkg)
	cmd.Dir = filepath.Join(source, s.Module)
	// What it leaves when it is interrupted goes with the rest.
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

// Command runs a command of the program, and shows it.
func (s *Scene) Command(ctx context.Context, args ...string) error {
	name := filepath.Base(s.Program) + " " + strings.Join(args, " ")
	fmt.Fprintf(s.Out, "\n$ %s\n", name)
	cmd := s.Prepare(ctx, args...)
	cmd.Stdout, cmd.Stderr = s.Out, s.Out
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// Prepare returns a command of the program that Ctrl-C reaches through the demo.
func (s *Scene) Prepare(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.Program, args...)
	cmd.Dir = s.Dir
	cmd.Env = append(os.Environ(), s.Env...)
	Interruptible(cmd)
	return cmd
}

// Interruptible has Ctrl-C reach cmd through the demo alone: cmd must not fail
// before the demo knows why.
func Interruptible(cmd *exec.Cmd) {
	detach(cmd)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 5 * time.Second
}

// AwaitInterrupt is for a command that a signal ended: it may have been Ctrl-C,
// in the instant before the command had a process group of its own. We hear of it
// too, perhaps a moment later.
func AwaitInterrupt(ctx context.Context, err error) {
	var exit *exec.ExitError
	if errors.As(err, &exit) && !exit.Exited() {
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}
