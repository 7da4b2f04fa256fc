package turn

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/departure"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A postponement names the run that the application may delay. Only the loop uses it.
type postponement struct {
	run    string
	warned bool
}

// ObserveBusy copies the last result of the Busy hook, with which the application delays its restart, to v.Local.Busy,
// and resets it for a new run. Only the loop calls it.
func (t *Turn) ObserveBusy(v *decide.View) {
	if run := v.Postponable(); run != t.postponed.run {
		t.postponed = postponement{run: run}
		t.busy.Store(nil)
	}
	if busy := t.busy.Load(); busy != nil {
		v.Local.Busy = *busy
	}
}

// AskBusy reports whether the restart must wait, for the application's Busy hook or for a long request. If so, it sets
// v.Local.Busy and polls the cause in the background. After BusyTimeout, or if the hook fails, it records a warning.
// ObserveBusy must be called first.
func (t *Turn) AskBusy(ctx context.Context, v *decide.View) bool {
	run := t.postponed.run // the run that the application may delay, or "" if there is none
	if run == "" || slices.Contains(t.c.Checker.skipped(nil), api.CheckBusy) {
		t.departure.SkipBusy()
		return false
	}

	// If the hook has failed or BusyTimeout is used up, the restart goes on. Warn of that only once.
	delay, err := t.departure.Busy(ctx, run)
	if err != nil && ctx.Err() == nil && !t.postponed.warned {
		text := "its upgrade goes on, although " + err.Error()
		if errors.Is(err, departure.ErrStillBusy) {
			t.postponed.warned = t.addCut(ctx, journal.Cut{Run: v.Run.ID, Text: text, Jobs: true})
		} else {
			t.postponed.warned = t.addLine(ctx, *v, decide.LineWarning, text)
		}
	}
	if delay.Reason == "" {
		return false
	}

	busy := runstate.Busy{
		Run:    run,
		Boot:   v.Boot,
		Reason: delay.Reason,
		Limit:  t.c.App.BusyTimeout,
		Until:  delay.Until.UTC(),
	}
	v.Local.Busy = busy
	t.busy.Store(&busy)
	go t.pollBusy(ctx, &busy, delay)
	return true
}

// pollBusy rechecks delay periodically, and keeps t.busy up to date. current is the value that the caller has stored in
// t.busy. pollBusy clears t.busy when the cause of the delay has ended, or the delay's time is up.
func (t *Turn) pollBusy(ctx context.Context, current *runstate.Busy, delay departure.Delay) {
	updatedAt := time.Now()
	for {
		pause := min(delay.Interval, time.Until(delay.Until))
		if err := wait.For(ctx, pause); err != nil {
			return
		}
		if t.busy.Load() != current { // the loop has reset or replaced the state
			return
		}

		reason := delay.Recheck(ctx)
		if reason == "" || time.Until(delay.Until) <= 0 {
			t.busy.CompareAndSwap(current, nil)
			t.Record.Wake()
			return
		}

		// Each change is a write to the record, so the reason changes at most once a minute.
		if reason == current.Reason || time.Since(updatedAt) < time.Minute {
			continue
		}

		next := *current
		next.Reason = reason
		swapped := t.busy.CompareAndSwap(current, &next)
		t.Record.Wake()
		if !swapped {
			return
		}
		current = &next
		updatedAt = time.Now()
	}
}
