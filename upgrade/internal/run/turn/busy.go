package turn

import (
	"context"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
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
	if b := t.busy.Load(); b != nil {
		v.Local.Busy = *b
	}
}

// AskBusy reports whether the restart must wait, for the application's Busy hook or for a long request. If so, it sets
// v.Local.Busy and polls the cause in the background. After BusyTimeout, or if the hook fails, it records a warning.
// ObserveBusy must be called first.
func (t *Turn) AskBusy(ctx context.Context, v *decide.View) bool {
	p := &t.postponed
	if p.run == "" || slices.Contains(t.c.Checker.skipped(nil), api.CheckBusy) {
		t.departure.SkipBusy()
		return false
	}

	delay, err := t.departure.Busy(ctx, p.run)
	if err != nil && ctx.Err() == nil && !p.warned {
		p.warned = t.addLine(ctx, *v, decide.LineWarning, "its upgrade goes on, although "+err.Error())
	}
	if delay.Reason == "" {
		return false
	}

	b := tracking.Busy{Run: p.run, Boot: v.Boot, Reason: delay.Reason, Limit: t.c.App.BusyTimeout, Until: delay.Until.UTC()}
	v.Local.Busy = b
	t.busy.Store(&b)
	go t.pollBusy(ctx, &b, delay)
	return true
}

// pollBusy rechecks delay periodically, and clears the busy state b when its cause has ended, or its time is up. It
// updates the reason at most once a minute, since each change is a write to the record.
func (t *Turn) pollBusy(ctx context.Context, b *tracking.Busy, delay departure.Delay) {
	written := time.Now()
	for wait.For(ctx, min(delay.Interval, time.Until(delay.Until))) == nil && t.busy.Load() == b {
		copied := *b
		next := &copied
		next.Reason = delay.Recheck(ctx)
		if next.Reason == "" || time.Until(delay.Until) <= 0 {
			next = nil
		} else if next.Reason == b.Reason || time.Since(written) < time.Minute {
			continue
		}

		swapped := t.busy.CompareAndSwap(b, next)
		t.Record.Wake()
		if !swapped || next == nil {
			return
		}
		b = next
		written = time.Now()
	}
}
