package show

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/kballard/go-shellquote"
)

// A Process is a running server. It has its own process group, so Ctrl-C does not reach it.
type Process struct {
	PID   int
	Ended <-chan struct{} // closed when the process has exited
	Began time.Time

	cmd *exec.Cmd
	log string
}

// Start starts cmd, and appends its output to the file log.
func Start(cmd *exec.Cmd, log string) (*Process, error) {
	f, err := os.OpenFile(log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	cmd.Stdout = f
	cmd.Stderr = f
	detach(cmd)
	p := &Process{cmd: cmd, log: log, Began: time.Now()}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	ended := make(chan struct{})
	p.PID = cmd.Process.Pid
	p.Ended = ended
	go func() { defer close(ended); cmd.Wait() }()
	return p, nil
}

// Await polls serves until it returns nil. It fails if the process exits, or once limit has passed since its start.
func (p *Process) Await(ctx context.Context, limit time.Duration, serves func(context.Context) error) error {
	for {
		err := serves(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-p.Ended:
			return fmt.Errorf("the server ended at once; its log:\n%s", p.LastLog())
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(5 * time.Millisecond):
			if time.Since(p.Began) > limit {
				return fmt.Errorf("the server does not answer after %v (%w); its log:\n%s", limit, err, p.LastLog())
			}
		}
	}
}

// Stop interrupts the server and waits for it to exit. After 15 seconds it kills the server.
func (p *Process) Stop() {
	p.cmd.Process.Signal(os.Interrupt)
	select {
	case <-p.Ended:
	case <-time.After(15 * time.Second):
		p.Kill()
	}
}

// Kill sends SIGKILL to the server and waits for it to exit.
func (p *Process) Kill() {
	p.cmd.Process.Kill()
	<-p.Ended
}

// LastLog returns the last 4 KiB of the server's output.
func (p *Process) LastLog() string {
	b, _ := os.ReadFile(p.log)
	if len(b) > 4096 {
		b = b[len(b)-4096:]
	}
	return string(b)
}

// CleanupCommands returns the shell commands that stop servers from [Start], and then remove dir. A server and its
// watchdog write files while they stop, so the commands wait for its process group. The pattern excludes zombies.
func CleanupCommands(dir string, pids ...string) string {
	return fmt.Sprintf("kill %s; while pgrep -g %s -f / >/dev/null; do sleep 1; done\n  rm -r %s",
		strings.Join(pids, " "), strings.Join(pids, ","), shellquote.Join(dir))
}
