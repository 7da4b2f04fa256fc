package upgradecmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) cancel() *cobra.Command {
	cmd := leaf("cancel", "Cancel the upgrade in progress, or remove the staged archive",
		`Cancel the upgrade or rollback in progress, after confirmation. A member that
has restarted finishes its trial, and rolls back if it is unhealthy. No other
member starts. The archive is removed everywhere, even if only staged or failed.
During a rolling restart or a drain, it cancels only that, without confirmation.

Upgraded members keep the new version; use "rollback --now" to revert them.
Cancellation waits for a hung member; run "put-back" on that member's machine.

If a release has called NoWayBack in a fleet and no member is serving, cancel
does not wait. If the migration changed nothing, --schema-unchanged VERSION lets
older members serve again. This requires confirmation and is recorded.`)
	cmd.Flags().String(unchangedFlag, "", "declare that this `VERSION` did not change the schema")
	_ = cmd.RegisterFlagCompletionFunc(unchangedFlag, cobra.NoFileCompletions)
	cmd.RunE = t.verb(jsonLines, runCancel)
	return cmd
}

func (t *tree) unstage() *cobra.Command {
	cmd := leaf("unstage", "Remove the archive from every member",
		`Remove the archive and the upgrade record from every member, like "cancel".
After a finished upgrade, this frees disk space and changes no member's version.
After an automatic rollback, it also ends the warning.`)
	cmd.Aliases = []string{"remove"}
	cmd.RunE = t.verb(jsonLines, runCancel)
	return cmd
}

// runCancel implements cancel and unstage. It cancels the rolling restart, upgrade or rollback in progress, and waits
// for it to end. If there is none, it removes the uploaded archive.
func runCancel(ctx context.Context, s *session, args []string) error {
	c, before, err := s.begin(ctx, args, s.cmd.Name()+" takes no arguments")
	if err != nil {
		return err
	}
	s.reporter.Doing("")

	// With --schema-unchanged, the operator declares that a failed migration has changed nothing.
	if s.cmd.Flags().Changed(unchangedFlag) {
		return s.declareUnchanged(ctx, c, &before)
	}
	if situation.CancelsRestart(before.RollingRestart, situation.Working(&before), before.Waiting) {
		return s.cancelRestart(ctx, c, before)
	}

	// A finished run cannot be cancelled. The unstage command goes on, because it is meant to remove the archive.
	finished := before.Status == string(tracking.Finished) && before.Run != nil
	if finished && s.cmd.Name() == "cancel" {
		return s.tooLateToCancel(&before)
	}
	if situation.PendingRollback(&before) != nil {
		return &api.Refusal{
			Kind:    api.Conflict,
			Reason:  reasons.Cancelling,
			Message: screen.PendingRollbackText(&before),
			Remedy:  "wait until the rollback has started, then cancel it",
		}
	}

	working := before.Status == string(tracking.Working) && before.Run != nil
	if working {
		return s.cancelRun(ctx, c, before)
	}
	return s.removeArchive(ctx, c, &before)
}

// cancelRun cancels the upgrade or rollback in before, after confirmation, and waits for its end.
func (s *session) cancelRun(ctx context.Context, c client, before api.Status) error {
	s.printText(func(v term.View) []string { return screen.HeldUpLines(v, &before) })
	if err := s.confirmCancel(ctx, &before); err != nil {
		return err
	}

	s.onInterrupt("Whether it was removed is not known.", "Check:  "+s.tree.hint(s.cmd, "status"))
	w := &watch{s: s, c: c, last: before, seq: before.Transcript.Total}
	// Cancel only once the watch is connected, so that it misses no event.
	w.act = func(ctx context.Context, now api.Status) error {
		if situation.Ended(&now) || w.gone(&now) {
			return nil
		}
		return c.Unstage(ctx)
	}
	return w.toCancelled(ctx)
}

// removeArchive removes the archive and the record while no run is in progress.
func (s *session) removeArchive(ctx context.Context, c client, before *api.Status) error {
	s.onInterrupt("Whether it was removed is not known.", "Check:  "+s.tree.hint(s.cmd, "status"))
	s.warnUnused("no run is in progress, so the history gets no entry", "reason")

	s.reporter.Doing("removing")
	if err := c.Unstage(ctx); err != nil {
		return err
	}
	s.done("removed", removedText(before), nil)
	return nil
}

// cancelRestart cancels the rolling restart or drain in before, and waits for its end.
func (s *session) cancelRestart(ctx context.Context, c client, before api.Status) error {
	r := before.RollingRestart
	if err := c.CancelRestart(ctx, r.ID); err != nil {
		return err
	}
	if holder := situation.Holder(r); holder != "" && situation.OutOfRotation(r, holder) {
		s.warn(term.Clean(holder) + " was told that it may stop, and its absence is no longer reserved; " +
			"make sure that no reboot is pending there before another member stops")
	}

	err := s.watchRestart(ctx, c, before)
	holderIsDown := r.Drain && ExitCode(err) == CodeNeedsHands // the cancellation has succeeded nevertheless
	if ExitCode(err) == CodeCancelled || holderIsDown {
		return nil
	}
	return err
}

// tooLateToCancel returns the error for cancelling a finished run. Cancelling would only remove the archive, which the
// operator could mistake for a rollback.
func (s *session) tooLateToCancel(now *api.Status) error {
	next := "check the status:  " + s.tree.hint(s.cmd, "status")
	if situation.Allows(now, "rollback") {
		next = "to roll back:  " + s.tree.hint(s.cmd, situation.RollbackCommand(now)...)
	}

	refusal := &api.Refusal{
		Kind:   api.Conflict,
		Reason: reasons.NotWorking,
		Message: "the " + situation.Kind(now.Run) + " to " + screen.VersionText(now.Run.To) +
			" has finished; there is nothing to cancel",
		Remedy: seeStatus,
	}
	return &advised{Refusal: refusal, next: next, replacesRemedy: true}
}

// removedText returns the success message of the unstage command, given the status s from before it: that the archive
// and the stored upgrade state were removed, and which previous binaries remain.
func removedText(s *api.Status) string {
	where := ""
	if !situation.Single(s) {
		where = ", on " + screen.MemberIDs(s, s.Members)
	}
	text := "the archive and the record"
	if screen.StagedWord(s) == "record" {
		text = "the record"
	}
	text += where
	if kept := screen.KeptPhrase(s); kept != "" && situation.Ended(s) {
		text += "; " + kept
	}
	return text
}

// confirmCancel asks the operator to confirm a cancellation by typing the run's name.
func (s *session) confirmCancel(ctx context.Context, before *api.Status) error {
	name := term.ShortRun(before.Run.ID)
	return s.confirm(ctx, confirmation{
		required:     "run " + name + " is running; confirmation is required to cancel it",
		withYesIntro: "To confirm without a terminal",
		consequences: []string{"Run " + name + " is running" + screen.MemberStatesText(before) + ".", cancelConsequences(before)},
		question:     "Cancel it? Type the run's name, " + name + ": ",
		accepted:     []string{name, before.Run.ID},
		mismatch:     "is not the name of the run, " + name,
		ifDeclined:   "the " + situation.Kind(before.Run) + " continues; watch it:  " + s.tree.hint(s.cmd, "status", "--watch"),
	})
}

// cancelConsequences explains what cancelling the run would do, for the confirmation prompt.
func cancelConsequences(s *api.Status) string {
	if situation.Migration(s) != "" {
		return "Cancelling waits for no member, and removes the archive. Older members stay out of service."
	}

	var finishing, upgraded []string
	for _, m := range s.Members {
		switch tracking.State(m.State) {
		case tracking.Restarting, tracking.Rejoining, tracking.Accepted:
			finishing = append(finishing, term.Clean(m.ID))
		case tracking.Done:
			upgraded = append(upgraded, term.Clean(m.ID))
		}
	}
	onNewVersion := slices.Concat(upgraded, finishing)

	text := "Cancelling "
	if len(finishing) > 0 {
		text += "lets " + screen.CountOf(s, finishing) + " finish, "
	}
	if len(onNewVersion) > 0 {
		text += "keeps " + term.Clean(s.Run.To) + " on " + screen.CountOf(s, onNewVersion) + ", and "
	}
	text += "removes the archive everywhere."

	if len(finishing) > 0 {
		return text + " A member rolls back only if its new binary does not become healthy."
	}
	return text + " Nothing is rolled back."
}
