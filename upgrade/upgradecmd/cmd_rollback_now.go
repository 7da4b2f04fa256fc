package upgradecmd

import (
	"context"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// rollbackNow asks the server to cancel the upgrade in progress and then roll back to the version to. The server
// performs both steps, so the command need not keep running.
func (s *session) rollbackNow(ctx context.Context, c client, before api.Status, to string) error {
	id, err := s.requestRollbackNow(ctx, c, &before, to)
	if err != nil {
		return err
	}
	if id == before.Run.ID { // the server has created no new run
		return s.reportNothingToRollBack(before)
	}

	pending := describePendingRollback(ctx, c, id, &before)
	before = withPendingRollback(before, pending) // the output and the watch read it from the status

	fields := map[string]any{"run": id, "to": pending.To, "cancels": before.Run.ID}
	s.done("back", screen.PendingRollbackText(&before), fields)
	s.printText(func(v term.View) []string { return screen.HeldUpLines(v, &before) })
	if !s.waitsForResult() {
		s.printUnfinished("rollback")
		return nil
	}

	w := &watch{s: s, c: c, last: before, seq: before.Transcript.Total, wantsRollback: true}
	return w.toEnd(ctx)
}

// withPendingRollback returns a copy of status in which rollback is to follow the run. The original run is unchanged.
func withPendingRollback(status api.Status, rollback *api.StatusBack) api.Status {
	run := *status.Run
	run.GoesBack = rollback
	status.Run = &run
	return status
}

// requestRollbackNow sends the request to cancel the upgrade and roll it back, and returns the ID of the resulting run.
func (s *session) requestRollbackNow(ctx context.Context, c client, before *api.Status, to string) (string, error) {
	s.onInterrupt("Whether the rollback has started is not known.", "Check:  "+s.tree.hint(s.cmd, "status"))
	s.reporter.Doing("cancelling")
	opts := s.runOptions.ForRollback(to)
	opts.Now = true // also when joining a pending rollback without --now
	opts.RestoreData = false

	id, err := c.Rollback(ctx, opts)
	if err != nil {
		return "", s.advise(err, before)
	}
	return id, nil
}

// describePendingRollback returns the server's description of the rollback id, which was just requested. If the server
// provides none, it derives one from the status before the request.
func describePendingRollback(ctx context.Context, c client, id string, before *api.Status) *api.StatusBack {
	if now, err := c.Status(ctx); err == nil && situation.PendingRollback(&now) != nil {
		return now.Run.GoesBack
	}
	return &api.StatusBack{Run: id, To: deref(before.Run.BackTo)}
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
