package upgradecmd

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A followUp describes how to start a retry or rollback of a run that has ended.
type followUp struct {
	begin func(context.Context, client) (run string, err error)
	// The version changes to report, where the record does not show them.
	moves []api.RollbackMove
	// describe turns a copy of the previous run into a description of the new one. of is the previous run's ID, or nil
	// if it is unknown.
	describe      func(run *api.StatusRun, of *string)
	excluded      []string // members that a run in progress should stop waiting for
	defaultRemedy string   // the advice for a refusal that has none
}

// watchHelp describes the result of retry, rollback and restart.
const watchHelp = `The command waits for the result, and exits with 0 only after a success.`

// addWatch adds the --watch flag to a command that waits for its result by default.
func addWatch(cmd *cobra.Command) {
	cmd.Flags().Bool("watch", true, "wait for the result; --watch=false returns once the work has begun")
}

// waitsForResult reports whether retry, rollback or restart watches the work that it begins.
func (s *session) waitsForResult() bool { return flagBool(s.cmd, "watch") }

// startFollowUp starts the retry or rollback that next describes, and may wait for it to end. before is the
// status from before the request.
func (s *session) startFollowUp(ctx context.Context, c client, before api.Status, next followUp) error {
	s.onInterrupt("Whether it was started is not known.", "Check:  "+s.tree.hint(s.cmd, "status"))
	s.reporter.Doing("starting")
	id, err := next.begin(ctx, c)
	if err != nil {
		return withDefaultRemedy(s.advise(err, &before), next.defaultRemedy)
	}

	// The server may return the ID of the previous run, if another caller was first or a response was lost.
	if before.Run != nil && before.Run.ID == id {
		s.reportExcluded(ctx, c, next.excluded)
		// If that run was already in progress or finished, this request has started nothing.
		if situation.Working(&before) || situation.Finished(&before) {
			return s.joinExistingRun(ctx, c, before)
		}
		// With --now, the unchanged ID means that the server has found nothing to roll back.
		if s.runOptions.Now {
			return s.reportNothingToRollBack(before)
		}
		// In the remaining cases, the command reports the run as started.
	}

	run := next.newRun(id, before.Run) // a description derived from the previous run
	if s.waitsForResult() {
		return s.watchFollowUp(ctx, c, before, run, next.moves)
	}

	// These fields were copied from the previous run. Only the server knows those of the new one.
	run.StartedBy = ""
	run.Plan = ""
	s.reportRun(run, next.moves, &before)
	s.printUnfinished(situation.Kind(run))
	return nil
}

// newRun derives a description of the new run id from the previous run, which may be nil.
func (f followUp) newRun(id string, previous *api.StatusRun) *api.StatusRun {
	var run api.StatusRun
	var previousID *string
	if previous != nil {
		run = *previous
		previousID = &previous.ID
	}
	run.ID = id
	f.describe(&run, previousID)
	return &run
}

// watchFollowUp watches run, a retry or rollback that has just started, from its first event to its end. It reports the
// start, with moves, as soon as the watch is connected. before is the status from before the request.
func (s *session) watchFollowUp(ctx context.Context, c client, before api.Status, run *api.StatusRun,
	moves []api.RollbackMove) error {
	before.Run = run
	before.Status = string(tracking.Working)

	w := &watch{s: s, c: c, last: before}
	w.acted = func(now api.Status) {
		started := run
		if now.Run != nil && now.Run.ID == run.ID { // prefer the server's own description
			started = now.Run
		}
		s.reportRun(started, moves, &before)
	}
	return w.toEnd(ctx)
}

// withDefaultRemedy adds remedy to a refusal that has neither a remedy nor advice. It returns other errors unchanged.
func withDefaultRemedy(err error, remedy string) error {
	refusal := asRefusal(err)
	if refusal == nil || refusal.Remedy != "" || asAdvised(err) != nil {
		return err
	}

	amended := *refusal
	amended.Remedy = remedy
	return &amended
}

// joinExistingRun reports that nothing was started, because the run in before is in progress or has finished. If
// the command watches, it waits for the result of that run.
func (s *session) joinExistingRun(ctx context.Context, c client, before api.Status) error {
	watches := s.waitsForResult()
	w := &watch{s: s, c: c, last: before}
	if watches && situation.Working(&before) {
		s.warnBegun(&before)
		s.done("running", "run "+term.ShortRun(before.Run.ID)+" is in progress; nothing was started", nil)
		return w.toEnd(ctx)
	}

	// From here on, either the run has finished or the command does not watch.
	s.reportExistingRun(&before)
	if situation.Further(&before) { // a rollback has finished, and members keep an even older version
		s.printText(func(v term.View) []string { return furtherLines(v, &before) })
	}
	if !watches || !situation.IsRollback(before.Run) {
		return nil
	}
	return w.verdictOnFinishedRollback(ctx, before)
}

// verdictOnFinishedRollback waits for any pending verdict on the finished rollback in status, and returns an error if
// there is an alarm.
func (w *watch) verdictOnFinishedRollback(ctx context.Context, status api.Status) error {
	now, err := w.awaitVerdict(ctx, status)
	if err != nil {
		return err
	}
	return alarmError(&now)
}

// reportExcluded prints that the run no longer waits for the excluded members, if the status confirms it.
func (s *session) reportExcluded(ctx context.Context, c client, excluded []string) {
	if len(excluded) == 0 {
		return
	}
	now, err := c.Status(ctx)
	if err != nil || now.Run == nil || !containsAll(now.Run.Forgotten, excluded) {
		return
	}

	names := screen.NamesOf(&now, screen.Cleaned(excluded), ", ")
	s.done("forgotten", names+"; the run no longer waits for it", map[string]any{"run": now.Run.ID, "forgotten": excluded})
}

// reportRun prints that run has started, with the details that are known. For a rollback, moves lists the members'
// version changes.
func (s *session) reportRun(run *api.StatusRun, moves []api.RollbackMove, status *api.Status) {
	text := "the upgrade"
	fields := map[string]any{}
	if run.ID != "" {
		text = "run " + term.ShortRun(run.ID)
		fields["run"] = run.ID
	}
	text += screen.ByWhom(run.StartedBy)

	if plan := cmp.Or(s.runOptions.Plan, run.Plan); plan != "" {
		text += ", plan " + term.Clean(plan)
	}
	if of := deref(run.RollbackOf); of != "" {
		text += ", rollback of " + term.ShortRun(of)
		fields["rollback_of"] = of
	}
	if failed := deref(run.RetryOf); failed != "" {
		text += ", retry of " + term.ShortRun(failed)
		fields["retry_of"] = failed
	}

	if len(moves) > 0 {
		text += ", back " + movesText(status, moves)
		fields["back"] = moves
	}

	s.done("started", text+screen.WithFlags(s.runOptions.Rollout), fields)
}
