package precheck

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/backend"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// The Check of a restart method is retried because it may fail temporarily, for example while an old process is
// exiting.
const (
	restartTries = 4
	restartPause = 200 * time.Millisecond
)

// restartMethod checks that a restart method is configured and that its own Check passes. A reboot does not use
// that method, so before one, the check fails only if the Check reports a problem of the next start.
func (p Machine) restartMethod(ctx context.Context) finding {
	reboots := cutoff.BeforeReboot(ctx)
	if p.Method.Restart == nil && !reboots {
		return fails("The server cannot be restarted.", "no restart method is configured",
			"Configure one: exec in place, exit for a supervisor, or a command.", "")
	}
	if p.Method.Check == nil {
		return notRun("%s cannot be checked in advance", p.Method.Name)
	}

	// checkMethod repeats the Check a few times, until its result is acceptable.
	acceptable := func(err error) bool { return err == nil || (reboots && !concernsAnyStart(err)) }
	err := p.checkMethod(ctx, acceptable)
	if err == nil {
		return passes("%s", p.Method.Name)
	}

	// A rollback goes ahead, since the previous binary may keep its stores on disk.
	if errors.Is(err, backend.ErrVolatile) {
		f := fails("The server keeps its data only in memory.", err.Error(),
			"Run the server with raft's log, stable store and snapshots on disk. It keeps running meanwhile.", "")
		f.Warns = p.rollsBack()
		f.Hopeless = true
		return f
	}

	// A missing binary is not the restart method's fault, and the check binary-unchanged reports it.
	_, statErr := os.Lstat(p.Program.Path)
	if errors.Is(err, fs.ErrNotExist) && errors.Is(statErr, fs.ErrNotExist) {
		return notRun("%s is missing, see binary-unchanged", p.Program.Path)
	}

	todo := "Fix the reported error, or configure another restart method."
	command := ""
	var fixable interface{ Fix() (text, command string) }
	if errors.As(err, &fixable) {
		todo, command = fixable.Fix()
	}
	if concernsAnyStart(err) {
		f := fails("The server could not start again.", err.Error(), todo, command)
		f.Hopeless = true
		return f
	}
	return fails("The server cannot be restarted.", fmt.Sprintf("%s: %v", p.Method.Name, err), todo, command)
}

// checkMethod calls the restart method's Check up to restartTries times. It returns nil as soon as a result is
// acceptable, and otherwise the last error.
func (p Machine) checkMethod(ctx context.Context, acceptable func(error) bool) error {
	if p.rollsBack() {
		ctx = cutoff.Rollback(ctx)
	}
	return retry(ctx, func() error {
		if err := p.Method.Check(ctx, p.Program.Path); !acceptable(err) {
			return err
		}
		return nil
	})
}

// retry calls check until it returns nil, up to restartTries times, and returns its last result.
func retry(ctx context.Context, check func() error) error {
	for try := 1; ; try++ {
		err := check()
		if err == nil || try == restartTries || wait.For(ctx, restartPause) != nil {
			return err
		}
	}
}

// RestartFault returns why the restart method of this build cannot work, as the end of a sentence, or "" if no fault is
// known. A new binary with such a fault could not be upgraded again. It ignores problems that are temporary or would
// affect any build: an old process that is still running, a full disk, unreadable settings, and a Check that times out.
func (p Machine) RestartFault(ctx context.Context) string {
	if p.Method.Check == nil || slices.Contains(p.Skip, Restarts) {
		return ""
	}

	f := p.runWithTimeout(ctx, prereq{
		run:     p.restartFault,
		overdue: func(string) finding { return finding{} }, // a timeout shows no fault
	})
	if f.Result != api.Fail {
		return ""
	}
	return fmt.Sprintf("cannot be restarted (%s): %s", p.Method.Name, f.Seen)
}

// restartFault fails if the restart method's Check shows a fault of this build. Otherwise it returns the zero finding.
func (p Machine) restartFault(ctx context.Context) finding {
	err := p.checkMethod(ctx, clearsBuild)
	if err == nil || ctx.Err() != nil {
		return finding{}
	}
	return finding{Result: api.Fail, Seen: err.Error()}
}

// clearsBuild reports whether err, the result of a restart method's Check, is no fault of this build.
func clearsBuild(err error) bool {
	if err == nil {
		return true
	}
	if errors.Is(err, backend.ErrVolatile) { // the upgrade to this build was allowed, so it has changed the stores
		return false
	}
	return errors.Is(err, restart.ErrDraining) || durable.IsNoSpace(err) || concernsAnyStart(err)
}

// concernsAnyStart reports whether err, from a restart method's Check, is about what the next start would find, however
// the server is started.
func concernsAnyStart(err error) bool {
	var marked interface{ Unstartable() }
	return errors.As(err, &marked)
}
