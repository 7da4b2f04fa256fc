package turn

import (
	"context"
	"errors"
	"slices"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/departure"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// ObserveBusy copies the delay that AskBusy has found to v.Local.Busy, for as long as it lasts. Only the loop calls it.
func (t *Turn) ObserveBusy(v *decide.View) {
	run := v.Postponable()
	skips := t.skipsBusy(v)
	if skips {
		run = ""
	}
	t.showDelay(v, t.departure.ObserveBusy(run, skips || t.UnderAlarm(v)))
}

// AskBusy reports whether the restart must wait, for the application's Busy hook or for a slow request. If so, it sets
// v.Local.Busy. After BusyTimeout, or if the hook fails, it records a warning. ObserveBusy must be called first.
func (t *Turn) AskBusy(ctx context.Context, v *decide.View) bool {
	delay, err := t.departure.AskBusy(ctx, t.Record.Wake)
	if err != nil && ctx.Err() == nil && t.warnedOfBusy != v.Postponable() && t.warnOfBusy(ctx, v, err) {
		t.warnedOfBusy = v.Postponable()
	}

	t.showDelay(v, delay)
	return delay.Reason != ""
}

// skipsBusy reports whether the operator or the application has skipped the check "busy".
func (t *Turn) skipsBusy(v *decide.View) bool {
	skipped := v.Run.Overrides
	if v.Run.Status != tracking.Working { // a fleet member catches up
		skipped = v.Run.Fleet.Skip
	}
	return slices.Contains(t.c.Checker.skipped(skipped), api.CheckBusy)
}

// showDelay adds delay to v, if there is one.
func (t *Turn) showDelay(v *decide.View, delay departure.Delay) {
	if delay.Reason == "" {
		return
	}
	v.Local.Busy = runstate.Busy{
		Run:    v.Postponable(),
		Boot:   v.Boot,
		Reason: delay.Reason,
		Limit:  t.c.App.BusyTimeout,
		Until:  delay.Until.UTC(),
	}
}

// warnOfBusy records that the upgrade goes on despite the warning of AskBusy, and reports whether it has succeeded.
func (t *Turn) warnOfBusy(ctx context.Context, v *decide.View, warning error) bool {
	text := "its upgrade goes on, although " + warning.Error()
	if errors.Is(warning, departure.ErrStillBusy) {
		return t.addCut(ctx, journal.Cut{Run: v.Run.ID, Text: text, Jobs: true})
	}
	return t.addLine(ctx, *v, decide.LineWarning, text)
}

// UnderAlarm reports whether the running binary has an alarm, on this member or in the record, or only fails
// requests that it served before a rolling restart or drain.
func (p *Parts) UnderAlarm(v *decide.View) bool {
	bake := p.journal().Bake
	alarmedHere := bake.Alarm != "" || bake.Crashing || v.Local.Standing.Damaged != ""
	return alarmedHere || len(p.Canary.OnlyFailing()) > 0 || decide.Alarmed(&v.Run, v.Local.Version)
}
