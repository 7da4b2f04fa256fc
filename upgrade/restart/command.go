package restart

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/internal/subprocess"
)

// commandTimeout limits a restart command if its context has no deadline. It equals systemd's default stop timeout.
const commandTimeout = 90 * time.Second

// Command returns a [Method] that restarts the server by running an external command, such as "systemctl restart app".
// The line is split as a shell would split it, but no shell runs it: there are no variables, redirections or pipes.
//
// The command runs in a session of its own, without input, and with the environment and working directory of the
// server. Restart returns nil when the command has succeeded. The server is then about to be stopped, which may take a
// moment with systemctl --no-block. If the command is still running when the context ends (after 90 s if it has no
// deadline), it is killed with its children. The error of a failed or killed command includes its last output.
//
// Sockets stay open only if the supervisor holds them, as with [Exit]. Last always returns the zero [Report].
func Command(line string) (Method, error) {
	args, err := shellquote.Split(line)
	if err != nil {
		return Method{}, fmt.Errorf("restart: command %q: %w", line, err)
	}
	if len(args) == 0 {
		return Method{}, fmt.Errorf("restart: command: the line is empty: %w", os.ErrInvalid)
	}

	return Method{
		Name:  "command",
		Check: func(ctx context.Context, path string) error { return checkCommand(ctx, args, path) },
		Restart: func(ctx context.Context, _ string) error {
			if err := runDetached(ctx, args); err != nil {
				return fmt.Errorf("restart: command %s: %w", shellquote.Join(args...), err)
			}
			return nil
		},
		Policy: checkPolicy,
		Last:   func() Report { return Report{} },
	}, nil
}

// checkCommand implements Method.Check for Command: both the new binary at path and the command args must be runnable.
func checkCommand(ctx context.Context, args []string, path string) error {
	if err := checkExecutable(path); err != nil {
		return fmt.Errorf("restart: command: %w", err)
	}
	if _, err := exec.LookPath(args[0]); err != nil {
		return fmt.Errorf("restart: command: %w; install it or name it by its full path", err)
	}
	if err := checkSudo(ctx, args); err != nil {
		return fmt.Errorf("restart: command %s: %w; permit it without a password, in a file of /etc/sudoers.d",
			shellquote.Join(args...), err)
	}
	return ctx.Err()
}

// checkSudo returns an error if args is a sudo command that sudo would not permit without a password.
func checkSudo(ctx context.Context, args []string) error {
	if filepath.Base(args[0]) != "sudo" {
		return nil
	}
	cmd := exec.CommandContext(ctx, args[0], append([]string{"-n", "-l"}, args[1:]...)...)
	subprocess.OwnSession(cmd)
	cmd.WaitDelay = time.Second
	output, err := cmd.CombinedOutput()
	if !subprocess.Failed(err) {
		return nil
	}
	t := subprocess.Tail{Max: 1 << 10}
	t.Write(output)
	if s := t.Line(); s != "" {
		err = fmt.Errorf("%w: %s", err, s)
	}
	return err
}

// runDetached runs a command in its own session, so that it can outlive this process, and waits for it. It kills the
// command's process group when ctx ends. The error includes the command's last output.
func runDetached(ctx context.Context, args []string) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, commandTimeout)
		defer cancel()
	}

	cmd := exec.Command(args[0], args[1:]...)
	subprocess.OwnSession(cmd)

	// Use a file rather than a pipe: the command must still be able to write after it has stopped this process.
	out, _ := anonymousFile() // without a file, run it anyway and discard its output
	if out != nil {
		defer out.Close()
		cmd.Stdout = out
		cmd.Stderr = out
	}

	if err := cmd.Start(); err != nil {
		return err
	}
	err := waitOrKill(ctx, cmd)
	if err == nil {
		return nil
	}

	if output := tail(out); output != "" {
		return fmt.Errorf("%w: %s", err, output)
	}
	return err
}

// waitOrKill waits for cmd to exit. If ctx ends first, it kills the command's process group.
func waitOrKill(ctx context.Context, cmd *exec.Cmd) error {
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		subprocess.KillGroup(cmd)
		<-done
		return fmt.Errorf("it did not exit in time, and was killed: %w", context.Cause(ctx))
	}
}

// tail returns the last KiB of f as a single line, or "" if f is nil or unreadable.
func tail(f *os.File) string {
	if f == nil {
		return ""
	}
	t := subprocess.Tail{Max: 1 << 10}
	end, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return ""
	}
	from := max(0, end-int64(t.Max))
	if _, err := io.Copy(&t, io.NewSectionReader(f, from, end-from)); err != nil {
		return ""
	}
	return t.Line()
}
