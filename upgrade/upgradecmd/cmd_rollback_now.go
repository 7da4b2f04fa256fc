package upgradecmd

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// rollbackNow asks the server to cancel the upgrade in progress and then roll it back. The server performs both steps,
// so the command need not keep running.
func (s *session) rollbackNow(ctx context.Context, c client, before api.Status) error {
	if situation.PendingRollback(&before) == nil { // otherwise the rollback is already requested
		if err := s.confirmRollbackNow(ctx, c, &before); err != nil {
			return err
		}
	} else {
		s.warnRollbackPending()
	}
	s.onInterrupt("Whether the rollback has started is not known.", "Check:  "+s.tree.hint(s.cmd, "status"))
	s.reporter.Doing("cancelling")
	o := s.runOptions.ForRollback(situation.Target(&before))
	o.Now, o.RestoreData = true, false // also when joining a pending rollback without --now
	id, err := c.Rollback(ctx, o)
	var no *api.Refusal
	if errors.As(err, &no) && no.Reason == reasons.RunInProgress { // the server is too old for --now
		return &advised{no, "this member runs an earlier version: ask one that was upgraded (--endpoint URL), " +
			"or cancel the upgrade, then roll back:  " +
			s.tree.hint(s.cmd, "cancel"), true}
	}
	if err != nil {
		return s.advise(err, &before)
	}
	if id == before.Run.ID {
		return s.reportNothingToRollBack(before)
	}
	back := &api.StatusBack{Run: id, To: deref(before.Run.BackTo)}
	if now, err := c.Status(ctx); err == nil && situation.PendingRollback(&now) != nil {
		back = now.Run.GoesBack
	}
	run := *before.Run
	run.GoesBack, before.Run = back, &run
	s.done("back", screen.PendingRollbackText(&before), map[string]any{"run": id, "to": back.To, "cancels": run.ID})
	s.printText(func(v term.View) []string { return screen.HeldUpLines(v, &before) })
	if !flagBool(s.cmd, "watch") {
		s.printText(func(v term.View) []string { return []string{"Watch it:  " + v.Hint("status", "--watch")} })
		return nil
	}
	return (&watch{s: s, c: c, last: before, seq: before.Transcript.Total, wantsRollback: true}).toEnd(ctx)
}

// reportNothingToRollBack prints that no rollback is needed, because the run has ended and no member runs its version.
func (s *session) reportNothingToRollBack(before api.Status) error {
	s.done("unchanged", "run "+term.ShortRun(before.Run.ID)+" is over, and no member runs "+
		term.Clean(before.Run.To)+": there is nothing to roll back",
		map[string]any{"run": before.Run.ID})
	if before.Status != string(tracking.Working) {
		s.printText(func(v term.View) []string { return furtherLines(v, &before) })
	}
	return nil
}

// confirmRollbackNow asks the operator to confirm "rollback --now", which cancels the upgrade in progress and then
// reverts the members that were already upgraded.
func (s *session) confirmRollbackNow(ctx context.Context, c client, before *api.Status) error {
	if err := s.foreseenRefusal(before); err != nil && !s.yes { // with --yes, the server refuses
		return err
	}
	name := term.ShortRun(before.Run.ID)
	to := cmp.Or(term.Clean(deref(before.Run.BackTo)), "the previous version")
	pace := cmp.Or(screen.WithFlags(rollout.Resolve(s.runOptions.Rollout, situation.Rollout(before))), ", one at a time")
	then := "The upgrade is cancelled once the restarts in progress finish. Then the members on " +
		term.Clean(before.Run.To) + " roll back to " + to + pace + "."
	if situation.Single(before) {
		then = "The upgrade is cancelled. Then the server rolls back to " + to + ", if it has been upgraded by then."
	}
	s.warnOfTarget(before)
	s.warnOfRestart(ctx, c)
	means := []string{"Run " + name + " is running" + screen.MemberStatesText(before) + ".", then}
	return s.confirm(ctx, confirmation{
		required:     "run " + name + " is running; confirmation is required to cancel it and roll back",
		to:           "To confirm without a terminal",
		consequences: means,
		question:     "Cancel it and roll back? [y/N] ",
		ifDeclined:   "the upgrade continues; watch it:  " + s.tree.hint(s.cmd, "status", "--watch"),
	})
}

// beginPatience is how long a watch waits for a rollback to begin after the upgrade is cancelled. The members may have
// to elect a leader first.
const beginPatience = time.Minute

// toRollback waits for the rollback b to replace the watched run, whose last status is s, and watches it to its end. If
// this command requested the rollback, it returns the rollback's result. Otherwise even a successful rollback yields an
// error, because the watched upgrade failed or was cancelled.
func (w *watch) toRollback(ctx context.Context, b *api.StatusBack, s api.Status) error {
	for limit := time.Now().Add(beginPatience); s.Run == nil || s.Run.ID != b.Run; {
		if s.Run != nil && s.Run.ID != w.runID() || time.Now().After(limit) {
			if w.failure != nil {
				return &ExitError{Code: CodeFailed, Err: w.failure}
			}
			w.s.printText(func(v term.View) []string { return stamped(v, &s, goneText(v, w.last, s, w.cancel)) })
			return wasCancelled("the watched run was cancelled, and the rollback has not begun")
		}
		if cause := wait.For(ctx, beginPatience/300); cause != nil {
			return cause
		}
		now, err := w.c.Status(ctx)
		if err == nil {
			s = now
		} else if ctx.Err() != nil || !isConnection(err) {
			return err
		}
	}
	err := (&watch{s: w.s, c: w.c, last: s}).toEnd(ctx)
	if err != nil || w.wantsRollback {
		return err
	}
	if w.failure != nil {
		return &ExitError{Code: CodeFailed, Err: w.failure}
	}
	return wasCancelled("the watched run was cancelled and rolled back")
}
