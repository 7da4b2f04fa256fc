package turn

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const (
	undoTimeout    = 5 * time.Second
	installMargin  = 3 * time.Second // part of the lease that is reserved for the steps after Stop
	restartTimeout = 2 * time.Minute // longer than restart.Command waits
)

// forceDrain drains clients for a rollback or on a stalled member, where a failing or hanging Drain hook must not
// prevent the restart. overdue describes the requests that the restart will abort, or is "" if the drain completed.
// undo also undoes a Drain that succeeds after it was abandoned.
func (a *App) forceDrain(ctx context.Context, log Logger) (undo func(), overdue string) {
	ctx, undos := cutoff.Rollback(ctx), make(chan func(), 1)
	err := cutoff.Call(ctx, a.DrainTimeout, func(ctx context.Context) error {
		defer close(undos)
		undo, err := a.Drain(ctx)
		if err == nil {
			undos <- undo
		}
		return err
	})
	if n := int(cutoff.Unfinished(ctx).Load()); n > 0 {
		overdue = "the restart cuts " + humanize.Count(n, "request", "requests") + " that outlasted the drain"
	} else if err != nil {
		overdue = "the restart cuts any requests in flight, because Drain failed: " + err.Error()
	}
	return func() {
		if err := cutoff.Call(context.Background(), undoTimeout, func(context.Context) error {
			if undo := <-undos; undo != nil {
				undo()
			}
			return nil
		}); err != nil {
			log.Warn("cannot undo the drain; restart the server if it accepts no clients", "error", err)
		}
	}, overdue
}

// stopLimit returns the time limit for the Stop hook in a rollback. It leaves a margin before the permission to restart
// expires, because after that the failing binary would be started again.
func (t *Turn) stopLimit() time.Duration {
	left := t.c.RestartLease - time.Since(t.currentRequest().sentAt)
	return min(t.c.App.StopTimeout, max(left-installMargin, t.c.RestartLease/4))
}

// prepareRollbackData checks or restores the application's data just before a rollback target is installed (see
// Data.beforeInstall). A check that hangs fails the rollback after RestartLease. A restore has no time limit.
func (t *Turn) prepareRollbackData(ctx context.Context, v decide.View, stopErr error) error {
	check := func(context.Context) error { return t.Data.beforeInstall(&v, t.c.App.Restart.Overlaps, stopErr) }
	if !cutoff.InRollback(ctx) || v.Run.Rules.RestoreData {
		return check(ctx)
	}
	v.Reports = maps.Clone(v.Reports) // the loop reuses the map
	err := cutoff.Call(ctx, t.c.RestartLease, check)
	if errors.Is(err, cutoff.ErrAbandoned) {
		return fmt.Errorf("check the format of the data: %w; repeat the rollback", err)
	}
	return err
}

// forceRestart starts the installed rollback target by exec. It is the fallback if the restart method has not stopped
// this process in time.
func (t *Turn) forceRestart() {
	t.Log.Warn("the restart method has not stopped this process, restarting by exec", "after", restartTimeout)
	t.Log.Error("cannot start the rollback target; restart the server", "error", t.Started.StartOver())
}

// announceCut writes to the run's transcript which requests outlasted the drain and will be aborted. The next process
// cannot always do so: not every restart method passes the counts on, and older library versions do not report them.
func (t *Turn) announceCut(ctx context.Context, v *decide.View) {
	if text := t.currentRequest().overdue; text != "" {
		t.addLine(ctx, *v, decide.LineCut, text)
	}
}

// describeStopCut describes the work that a late or failed call of Stop has aborted, given its start, time limit and
// error. It returns "" if Stop succeeded in time.
func (a *App) describeStopCut(began time.Time, limit time.Duration, err error) string {
	switch late := time.Since(began) >= limit; {
	case late && limit < a.StopTimeout:
		return fmt.Sprintf("the stop was cut off after %v: RestartLease limits it", limit.Round(time.Second))
	case late:
		return fmt.Sprintf("the stop did not finish within StopTimeout (%v); unfinished work was cut", limit)
	case err != nil:
		return fmt.Sprintf("the stop failed, so work may have been cut: %.300s", err.Error())
	}
	return ""
}

// ReportCuts moves the notes about work that the last restart aborted from the journal to the run's transcript. The
// loop calls it before each step, so the lines precede the end of the turn.
func (t *Turn) ReportCuts(ctx context.Context) {
	if text := t.TakeCut(); t.journal().Run != "" {
		t.Started.Journal.NoteCut(text)
	}
	for _, c := range t.journal().Cuts {
		if !t.addLine(ctx, decide.View{Run: tracking.Run{ID: c.Run}}, decide.LineCut, c.Text) {
			return
		}
		t.noteInJournal(func(j *journal.Journal) { j.Cuts = j.Cuts[min(1, len(j.Cuts)):] })
	}
}

// TakeCut describes the connections that were forcibly closed by the restart that started this process. It returns ""
// if there were none, and on every later call.
func (t *Turn) TakeCut() (text string) {
	if last := t.c.App.Restart.Last; !t.cutsCounted && last != nil {
		if c := last(); c.Cut+c.Hijacked > 0 {
			text = fmt.Sprintf("the restart closed %s: %d with an HTTP request in flight",
				humanize.Count(c.Cut+c.Hijacked, "connection", "connections"), c.Cut)
		}
	}
	t.cutsCounted = true
	return text
}
