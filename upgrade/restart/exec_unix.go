//go:build unix

package restart

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/kballard/go-shellquote"
	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/humanize"
)

func (s *Sockets) checkExec(ctx context.Context, path string) error {
	if err := s.checkStart(path); err != nil {
		return fmt.Errorf("restart: exec: %w", err)
	}
	if err := s.overlapped(); err != nil {
		return fmt.Errorf("restart: exec: %w", err)
	}
	if s.c.KeepChildren {
		return nil
	}
	kids, err := children()
	if err != nil {
		return fmt.Errorf("restart: exec: look for child processes, which nobody would wait for any more: %w; end them and set KeepChildren", err)
	}
	if len(kids) > 0 {
		const todo = "end them, set KeepChildren, or let a supervisor restart the server"
		me := strconv.Itoa(os.Getpid())
		return fixable{fmt.Errorf("restart: exec: %s alive (%s) and nobody would wait for them any more: %s",
			humanize.Count(len(kids), "child process is", "child processes are"), strings.Join(kids, ", "), todo),
			strings.ToUpper(todo[:1]) + todo[1:] + ".", shellquote.Join("ps", "-o", "pid,ppid,stat,args", "--pid", me, "--ppid", me)}
	}
	return ctx.Err()
}

// checkStart tells whether path can be started as this program was.
func (s *Sockets) checkStart(path string) error {
	if err := checkProgram(path); err != nil {
		return err
	}
	const elsewhere = "start the server in a directory that stays"
	if s.start.err != nil {
		return fixable{
			error: fmt.Errorf("the working directory of the start is not known: %w", s.start.err),
			text:  "Restart it by hand: " + elsewhere + ".",
		}
	}
	err := unix.Access(s.start.dir, unix.X_OK)
	if err == nil {
		return nil
	}
	f := fixable{error: fmt.Errorf("the new program would start in %s as this one did, and cannot: %w", s.start.dir, err)}
	f.text = "Let its user enter that directory; or " + elsewhere + "."
	if errors.Is(err, fs.ErrNotExist) {
		f.text, f.command = "Make that directory again; or "+elsewhere+".", shellquote.Join("mkdir", "-p", s.start.dir)
	}
	return f
}

// busyRetries is how often an exec is tried that finds the file open for
// writing: a child of ours that was forked while the file was written has it
// until its own exec, a moment later (golang/go#22315).
const busyRetries = 50

func (s *Sockets) restartExec(ctx context.Context, path string) (err error) {
	if err := s.begin(ctx, "exec"); err != nil {
		return err
	}
	defer s.over()
	asked := hearEnding()
	defer asked.leave(ctx)
	if err := checkProgram(path); err != nil {
		return fmt.Errorf("restart: exec: %w", err)
	}
	if s.start.err != nil {
		return fmt.Errorf("restart: exec: the working directory of the start is not known: %w", s.start.err)
	}

	if told, _ := daemon.SdNotify(false, reloading()); told {
		defer daemon.SdNotify(false, daemon.SdNotifyReady) // reached only if exec failed
	}
	back, wderr := os.Getwd()
	if err := os.Chdir(s.start.dir); err != nil {
		return fmt.Errorf("restart: exec: back to the working directory of the start: %w", err)
	}
	defer func() {
		if wderr != nil {
			return // it was removed under us before, there is no way back
		}
		if e := os.Chdir(back); e != nil {
			err = errors.Join(err, fmt.Errorf("restart: exec: undo: %w", e))
		}
	}()
	err = whileBusy(ctx, func() error { return s.execve(ctx, path, asked) })
	return fmt.Errorf("restart: exec %s: %w; this program goes on", path, err)
}

// whileBusy calls start again while the program is open for writing.
func whileBusy(ctx context.Context, start func() error) error {
	for try := 0; ; try++ {
		err := start()
		if !errors.Is(err, syscall.ETXTBSY) || try == busyRetries {
			return err
		}
		if e := pauseFor(ctx, 10*time.Millisecond); e != nil {
			return err
		}
	}
}

// reloading is what the service manager is told when a restart begins.
func reloading() string {
	return fmt.Sprintf("%s\nMONOTONIC_USEC=%d", daemon.SdNotifyReloading, monotonic()/1000)
}

// An ending has the signals that ask the server to end while it restarts. One that the host
// has been notified of, and the next program not, would be lost.
type ending chan os.Signal

// hearing is ample for a host to hear of a signal and end its context.
const hearing = 5 * time.Second

func hearEnding() ending {
	e := make(ending, 1)
	signal.Notify(e, syscall.SIGTERM, syscall.SIGINT)
	return e
}

// err returns an error if ctx has ended by a signal that has come by now. Where nobody heard
// one, it ends the process, as it would have without this.
func (e ending) err(ctx context.Context) error {
	// Stop returns when every signal is with those who have asked for it.
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGCONT)
	signal.Stop(c)
	// One may have come before this began: whoever heard it is to run, and needs a pause
	// for that, however long ago it was. Clients wait meanwhile, but the pause cannot come
	// before the drain: until the host has stopped, a signal must still reach its handler.
	bound := time.Millisecond
	if len(e) > 0 {
		bound = hearing
	}
	if pauseFor(ctx, bound) != nil {
		return context.Cause(ctx)
	}
	e.pass()
	return nil
}

// leave is for a restart that came to nothing.
func (e ending) leave(ctx context.Context) {
	signal.Stop(e)
	if ctx.Err() == nil {
		e.pass()
	}
}

// pass sends the process what only e has heard.
func (e ending) pass() {
	select {
	case sig := <-e:
		_ = syscall.Kill(os.Getpid(), sig.(syscall.Signal))
	default:
	}
}

// execve replaces the program. When it returns everything is as before.
func (s *Sockets) execve(ctx context.Context, path string, asked ending) error {
	p := s.account()

	// No child is forked between here and the exec, so that none inherits what
	// is passed on: a child that holds a listener keeps clients hanging in its
	// queue after the server's end.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	ignored, restore := ignoreSignals()
	defer restore()
	p.Ignored = ignored
	if err := asked.err(ctx); err != nil {
		return err
	}
	env, fds, err := s.passFiles(p)
	if err != nil {
		return err
	}
	defer func() {
		for _, fd := range fds {
			setCloseOnExec(fd, true)
		}
	}()
	for _, fd := range fds {
		if err := setCloseOnExec(fd, false); err != nil {
			return os.NewSyscallError("fcntl", err)
		}
	}
	if err := syscall.Exec(path, s.start.args, env); err != nil {
		return os.NewSyscallError("execve", err)
	}
	return nil
}
