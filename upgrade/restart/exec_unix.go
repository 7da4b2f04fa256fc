//go:build unix

package restart

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kballard/go-shellquote"
	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/cutoff"
)

// checkExec returns an error if this process could not exec the binary at path now. Except in a rollback, it also fails
// while the old process of a hand-over still stands by to replace this one.
func (s *Sockets) checkExec(ctx context.Context, path string) error {
	if err := s.checkStart(path); err != nil {
		return fmt.Errorf("restart: exec: %w", err)
	}
	if err := s.checkNoStandby(); err != nil && !cutoff.InRollback(ctx) {
		return fmt.Errorf("restart: exec: %w", err)
	}
	return ctx.Err()
}

// checkStart returns an error if path is not executable, or if the original working directory is no longer usable.
func (s *Sockets) checkStart(path string) error {
	if err := checkExecutable(path); err != nil {
		return err
	}
	dir, err := s.start.WorkDir()
	if err == nil {
		return nil
	}

	const elsewhere = "start the server in a directory that is not removed"
	if s.start.DirErr != nil {
		return fixable{
			error: fmt.Errorf("the original working directory is not known: %w", err),
			text:  "Restart it manually: " + elsewhere + ".",
		}
	}

	problem := fmt.Errorf("the new binary cannot start in %s, where this process started: %w", dir, err)
	if errors.Is(err, fs.ErrNotExist) {
		return fixable{
			error:   problem,
			text:    "Recreate that directory; or " + elsewhere + ".",
			command: shellquote.Join("mkdir", "-p", dir),
		}
	}
	return fixable{error: problem, text: "Give the server's user access to that directory; or " + elsewhere + "."}
}

// busyRetries limits the retries of an exec that fails with ETXTBSY. A child that was forked while the binary was being
// written holds it open until its own exec, a moment later (golang/go#22315).
const busyRetries = 50

// restartExec implements Method.Restart for Exec: it notifies systemd, and executes the binary at path in this process.
// It returns only on failure.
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

// retryWhileBusy calls start, and retries while it fails because the binary is open for writing.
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

// reloadingMessage returns the sd_notify message that announces a restart.
func reloadingMessage() string {
	return fmt.Sprintf("%s\nMONOTONIC_USEC=%d", notifyReloading, monotonic()/1000)
}

// execve executes the binary at path in directory dir, and passes it the sockets. It returns only on failure, after
// restoring signal handlers and descriptor flags.
func (s *Sockets) execve(ctx context.Context, path, dir string, signals stopSignals) error {
	stats := s.restartCost() // for the new binary to report

	// Block forks until the exec, so that no child inherits the descriptors. A child that held a listener would keep
	// clients waiting in its queue after the server has exited.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	ignored, restore := ignoreSignals()
	defer restore()
	stats.Ignored = ignored
	s.noteChildren(&stats)
	if err := signals.err(ctx); err != nil {
		return err
	}

	// Keep the sockets open across the exec, and list them in state, which the new binary reads from its environment.
	state := inheritedState{Format: stateFormat, PID: os.Getpid(), Started: s.started, predecessor: stats}
	var kept keptDescriptors
	defer kept.restore() // reached only if exec failed
	s.mu.Lock()
	state.Lent = s.lent
	managerNames, err := s.passFiles(&state, kept.keep)
	s.mu.Unlock()
	if err != nil {
		return err
	}

	return s.start.Exec(path, dir, execEnv(&state, managerNames))
}

// execEnv returns the environment that passes state to the new binary of an exec. It announces the service manager's
// sockets, which have the given names, in the same variables as the manager does.
func execEnv(state *inheritedState, managerNames []string) []string {
	env := append(environ(), state.variable())
	if len(managerNames) == 0 {
		return env
	}
	return append(env,
		listenPID+"="+strconv.Itoa(os.Getpid()),
		listenFDs+"="+strconv.Itoa(len(managerNames)),
		listenNames+"="+strings.Join(managerNames, ":"))
}

// keptDescriptors records the descriptors that stay open across an exec, so that a failed exec can be undone.
type keptDescriptors struct {
	fds        []int
	duplicates []int // those of fds that keep has opened
}

// keep makes fd survive the exec, and returns its number in the new binary.
func (k *keptDescriptors) keep(fd int) (nextFD int, err error) {
	nextFD = fd
	if slices.Contains(k.fds, fd) { // each alias of a socket needs its own descriptor
		nextFD, err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, firstFD)
		if err != nil {
			return 0, os.NewSyscallError("dup", err)
		}
		k.duplicates = append(k.duplicates, nextFD)
	}

	k.fds = append(k.fds, nextFD)
	return nextFD, os.NewSyscallError("fcntl", setCloseOnExec(nextFD, false))
}

// restore undoes all calls of keep.
func (k *keptDescriptors) restore() {
	for _, fd := range k.fds {
		setCloseOnExec(fd, true)
	}
	for _, fd := range k.duplicates {
		unix.Close(fd)
	}
}
