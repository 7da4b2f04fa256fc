//go:build unix

package restart

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kballard/go-shellquote"
	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/children"
	"github.com/leaderlast/leaderlast/internal/cutoff"
)

func (s *Sockets) checkExec(ctx context.Context, path string) error {
	if err := s.checkStart(path); err != nil {
		return fmt.Errorf("restart: exec: %w", err)
	}
	if err := s.checkNoStandby(); err != nil && !cutoff.InRollback(ctx) {
		return fmt.Errorf("restart: exec: %w", err)
	}
	return ctx.Err()
}

// checkStart tells whether path can be started as this program was.
func (s *Sockets) checkStart(path string) error {
	if err := checkExecutable(path); err != nil {
		return err
	}
	const elsewhere = "start the server in a directory that is not removed"
	dir, err := s.start.WorkDir()
	if err == nil {
		return nil
	}
	if s.start.DirErr != nil {
		return fixable{
			error: fmt.Errorf("the original working directory is not known: %w", err),
			text:  "Restart it manually: " + elsewhere + ".",
		}
	}
	f := fixable{error: fmt.Errorf("the new binary cannot start in %s, where this process started: %w", dir, err)}
	f.text = "Give the server's user access to that directory; or " + elsewhere + "."
	if errors.Is(err, fs.ErrNotExist) {
		f.text, f.command = "Recreate that directory; or "+elsewhere+".", shellquote.Join("mkdir", "-p", dir)
	}
	return f
}

// busyRetries is how often an exec is tried that finds the file open for
// writing: a child of ours that was forked while the file was written has it
// until its own exec, a moment later (golang/go#22315).
const busyRetries = 50

func (s *Sockets) restartExec(ctx context.Context, path string) error {
	if err := s.beginRestart(ctx, "exec"); err != nil {
		return err
	}
	defer s.endRestart()
	signals := catchStopSignals()
	defer signals.release(ctx)
	if err := checkExecutable(path); err != nil {
		return fmt.Errorf("restart: exec: %w", err)
	}
	dir, err := s.start.WorkDir()
	if err != nil {
		return fmt.Errorf("restart: exec: return to the original working directory, %s: %w", dir, err)
	}
	if notified, _ := sdNotify(reloadingMessage()); notified {
		defer sdNotify(notifyReady) // reached only if exec failed
	}
	err = retryWhileBusy(ctx, func() error { return s.execve(ctx, path, dir, signals) })
	return fmt.Errorf("restart: exec %s: %w; this process keeps running", path, err)
}

// retryWhileBusy calls start again while the program is open for writing.
func retryWhileBusy(ctx context.Context, start func() error) error {
	for try := 0; ; try++ {
		err := start()
		if !errors.Is(err, syscall.ETXTBSY) || try == busyRetries {
			return err
		}
		if e := sleepContext(ctx, 10*time.Millisecond); e != nil {
			return err
		}
	}
}

// reloadingMessage is what the service manager is told when a restart begins.
func reloadingMessage() string {
	return fmt.Sprintf("%s\nMONOTONIC_USEC=%d", notifyReloading, monotonic()/1000)
}

// An stopSignals has the signals that ask the server to end while it restarts. One that the host
// has been notified of, and the next program not, would be lost.
type stopSignals chan os.Signal

// signalGrace is ample for a host to hear of a signal and end its context.
const signalGrace = 5 * time.Second

func catchStopSignals() stopSignals {
	e := make(stopSignals, 1)
	signal.Notify(e, syscall.SIGTERM, syscall.SIGINT)
	return e
}

// err returns an error if ctx has ended by a signal that has come by now. Where nobody heard
// one, it ends the process, as it would have without this.
func (e stopSignals) err(ctx context.Context) error {
	// Stop returns when every signal is with those who have asked for it.
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGCONT)
	signal.Stop(c)
	// One may have come before this began: whoever heard it is to run, and needs a pause
	// for that, however long ago it was. Clients wait meanwhile, but the pause cannot come
	// before the drain: until the host has stopped, a signal must still reach its handler.
	bound := time.Millisecond
	if len(e) > 0 {
		bound = signalGrace
	}
	if sleepContext(ctx, bound) != nil {
		return context.Cause(ctx)
	}
	e.reraise()
	return nil
}

// release is for a restart that came to nothing.
func (e stopSignals) release(ctx context.Context) {
	signal.Stop(e)
	if ctx.Err() == nil {
		e.reraise()
	}
}

// reraise sends the process what only e has heard.
func (e stopSignals) reraise() {
	select {
	case sig := <-e:
		_ = syscall.Kill(os.Getpid(), sig.(syscall.Signal))
	default:
	}
}

// execve replaces the program. When it returns everything is as before.
func (s *Sockets) execve(ctx context.Context, path, dir string, signals stopSignals) error {
	p := s.restartCost()

	// No child is forked between here and the exec, so that none inherits what
	// is passed on: a child that holds a listener keeps clients hanging in its
	// queue after the server's end.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	ignored, restore := ignoreSignals()
	defer restore()
	p.Ignored = ignored
	for _, c := range children.List() {
		p.Children = append(p.Children, c.PID)
	}
	if err := signals.err(ctx); err != nil {
		return err
	}
	l := inheritedState{Format: stateFormat, PID: os.Getpid(), Started: s.started, predecessor: p}
	var fds, copies []int
	defer func() {
		for _, fd := range fds {
			setCloseOnExec(fd, true)
		}
		for _, fd := range copies {
			unix.Close(fd)
		}
	}()
	s.mu.Lock()
	l.Lent = s.lent
	names, err := s.passFiles(&l, path, func(fd int) (nextFD int, err error) {
		if slices.Contains(fds, fd) { // each spelling needs a number of its own
			if fd, err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, firstFD); err != nil {
				return 0, os.NewSyscallError("dup", err)
			}
			copies = append(copies, fd)
		}
		fds = append(fds, fd)
		return fd, os.NewSyscallError("fcntl", setCloseOnExec(fd, false))
	})
	s.mu.Unlock()
	if err != nil {
		return err
	}
	env := append(environ(), l.variable())
	if len(names) > 0 {
		env = append(env, listenPID+"="+strconv.Itoa(os.Getpid()), listenFDs+"="+strconv.Itoa(len(names)),
			listenNames+"="+strings.Join(names, ":"))
	}
	return s.start.Exec(path, dir, env)
}
