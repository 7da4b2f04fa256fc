package upgradecmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) rollback() *cobra.Command {
	cmd := leaf("rollback", "Roll back to the previous version",
		`Roll back, after confirmation, to the previous version that ran on all members.
A rollback follows the rules of an upgrade: one member at a time or in waves,
the leader last.

The rollback target is kept until "commit", or until another version has run on
all members that were not excluded. A release that stopped halfway is never the
target. A rollback removes its archive, or a staged one. To roll back a second
time, to undo a rollback, or to go to a newer version, name the destination with
--to. Members that cannot roll back are reported first; --forget excludes them.
After a bad release was replaced, --to also reaches the last good one.

The restored version is observed. If it fails every request, an alarm is raised
and may hold the run; the exit code is then 27. In a raft cluster, so does a log
entry that it rejects and another member has applied, or a different checksum.
Without a checksum, entries that it skips silently are lost unnoticed.

A fleet (replicas that share a database) returns to the release that it last
ran, and reinstalls it on members that lack the binary. The command fails if a
serving member is left behind, unless --forget or --max-failures covers it.

If the previous version cannot read the data, --restore-data restores the
pre-upgrade copy. The current data is set aside until the next commit.

During an upgrade, --now cancels it and the server then starts the rollback. Any
member accepts the request, and the command need not keep running.

`+watchHelp+"\n\n"+outageHelp)
	addWatch(cmd)
	addAll(cmd)
	cmd.RunE = t.verb(jsonLines, runRollback)
	return cmd
}

// runRollback implements the rollback command. It validates the target version, asks for confirmation, and has the
// server start the rollback. Restoring only the data, and first cancelling an upgrade in progress (--now), are handled
// separately.
func runRollback(ctx context.Context, s *session, args []string) error {
	c, before, err := s.beginRollback(ctx, args, "rollback takes no arguments; to name a version, use --to")
	if err != nil {
		return err
	}
	before.Rollback = situation.RollbackOf(&before) // never nil from here on

	if s.onlyData(&before) {
		return s.restoreOnly(ctx, &before)
	}

	before = withNamedTarget(before, s.runOptions.To)
	if err := s.checkTarget(&before); err != nil {
		return err
	}
	if s.runOptions.Now && s.runOptions.RestoreData {
		return usagef("--now and --%s cannot be combined: the data copy is not known during an upgrade", restoreFlag)
	}

	// With --now, the server first cancels the upgrade. A pending rollback means that --now was requested before.
	cancelsUpgrade := s.runOptions.Now && situation.RollbackCancels(&before)
	if cancelsUpgrade || situation.PendingRollback(&before) != nil {
		return s.rollbackNow(ctx, c, before)
	}

	// A rollback in progress keeps its waves and limits, so checkRunning refuses flags that ask for others.
	if situation.IsRollback(before.Run) {
		if err := s.checkRunning(&before); err != nil {
			return err
		}
	}

	return s.confirmAndRollBack(ctx, c, before)
}

// confirmAndRollBack has the operator confirm the rollback, and then has the server start it.
func (s *session) confirmAndRollBack(ctx context.Context, c client, before api.Status) error {
	preview := previewRollback(&before)
	to, err := s.confirmedTarget(ctx, c, &before)
	if err != nil {
		return err
	}

	return s.startFollowUp(ctx, c, before, followUp{
		moves: preview.moves,
		begin: func(ctx context.Context, c client) (string, error) {
			return s.requestRollback(ctx, c, &before, s.runOptions.ForRollback(to))
		},
		describe: func(run *api.StatusRun, of *string) {
			*run = describeRollback(run, of, &before, preview)
		},
		defaultRemedy: "after the fix:  " + s.rollbackHint(),
	})
}

// confirmedTarget asks the operator to confirm the rollback, and returns the version to request. "" leaves the version
// to the server.
func (s *session) confirmedTarget(ctx context.Context, c client, before *api.Status) (string, error) {
	// A request that changes nothing is sent without a confirmation.
	if s.nothingToAsk(before) {
		return s.runOptions.To, nil
	}

	if err := rollbackConflict(before); err != nil {
		return "", s.advise(err, before)
	}
	if err := s.requireNamedTarget(before.Rollback); err != nil {
		return "", err
	}
	if err := s.confirmRollback(ctx, c, before); err != nil {
		return "", err
	}

	if s.runOptions.To != "" {
		return s.runOptions.To, nil
	}
	return situation.Target(before), nil // pin the target that the operator confirmed
}

// describeRollback returns a description of the rollback that has just started. before is the status from before the
// request. template is a copy of the previous run, but has the rollback's ID. previousID is the ID of the previous run,
// or nil if there was none.
func describeRollback(template *api.StatusRun, previousID *string, before *api.Status,
	preview rollbackPreview) api.StatusRun {
	// By default, the rollback reverses the previous run. The preview is better if any member moves.
	rollback := api.StatusRun{ID: template.ID, Kind: tracking.KindRollback, From: template.To, To: template.From}
	if len(preview.moves) > 0 {
		rollback.From = preview.moves[0].from
		rollback.To = preview.to
	}

	if certainlyUndoesPrevious(template, before) {
		rollback.RollbackOf = previousID
	}
	return rollback
}

// certainlyUndoesPrevious reports whether a new rollback is known to undo the run previous. before is the status from
// before the rollback was requested.
func certainlyUndoesPrevious(previous *api.StatusRun, before *api.Status) bool {
	switch {
	case situation.Idle(*before):
		return false // the previous run was removed, and may never have started
	case previous.RetryOf != nil:
		return false // the previous run is a retry, and a rollback refers to the first attempt instead
	case !situation.Undoes(before):
		return false // the previous run has not started, or no member runs its version
	}
	return true
}

// rollbackHint returns the command that repeats this rollback, with the target that the operator has named.
func (s *session) rollbackHint() string {
	if to := s.runOptions.To; to != "" {
		return s.tree.hint(s.cmd, "rollback", "--to", to)
	}
	return s.tree.hint(s.cmd, "rollback")
}

// rollbackConflict returns a refusal if s shows that a rollback is impossible now, because of a run in progress or a
// commit. It is checked first, so that the operator is not asked to confirm in vain.
func rollbackConflict(s *api.Status) error {
	run := s.Run

	// Nothing conflicts if there is no run. A rollback that an alarm has paused (held) may be undone at once.
	if run == nil || undoesHeldRollback(s) {
		return nil
	}

	refusal := &api.Refusal{Kind: api.Conflict}
	switch {
	case s.Status == string(tracking.Working):
		refusal.Reason = reasons.RunInProgress
		refusal.Message = "run " + term.ShortRun(run.ID) +
			" is still running; it has to be cancelled before it can be rolled back"
	case run.CommittedAt != nil:
		refusal.Reason = reasons.Committed
		refusal.Message = committedText(run)
	default:
		return nil
	}
	return refusal
}

// committedText says who committed run, and when. The run must be committed.
func committedText(run *api.StatusRun) string {
	return "the version was committed" + screen.ByWhom(run.CommittedBy) + " at " + term.Stamp(*run.CommittedAt)
}

// confirmRollback describes what a rollback would do to the members and their data, and asks the operator to confirm
// it. It refuses without asking if the status already shows that the rollback cannot succeed.
func (s *session) confirmRollback(ctx context.Context, c client, before *api.Status) error {
	if err := s.refuseBeforePrompt(before); err != nil {
		return err
	}
	s.warnOfTarget(before)
	mayNotRestart := s.warnOfRestart(ctx, c)

	if err := s.promptForRollback(ctx, before); err != nil {
		return err
	}
	if mayNotRestart {
		return s.confirmRestart(ctx)
	}
	return nil
}

// refuseBeforePrompt returns a refusal if the status shows that the rollback cannot succeed, so that the operator is
// not asked in vain.
func (s *session) refuseBeforePrompt(before *api.Status) error {
	// With --yes there is no prompt, so leave the refusal to the server, which runs all its checks first.
	if s.yes {
		return nil
	}

	if err := s.foreseenRefusal(before); err != nil {
		return err
	}
	return s.lacksCopy(before)
}

// promptForRollback lists the effects of the rollback on the members and their data, and asks whether to go ahead.
func (s *session) promptForRollback(ctx context.Context, before *api.Status) error {
	preview := previewRollback(before)
	consequences := s.rollbackConsequences(before, preview)
	required := "confirmation is required to roll back"
	if len(preview.moves) > 0 {
		required += " from " + preview.moves[0].from + " to " + preview.moves[0].to
	}

	// The effects on the data are shown in any case: in the prompt, in the error without a terminal, or with --yes.
	var dataEffects []string
	if s.runOptions.RestoreData {
		dataEffects = screen.RestoreTexts(before, situation.Target(before))
	}
	for _, text := range screen.FirstOf(s.outView(0), dataEffects) {
		consequences = append(consequences, text)
		required += "\n" + text
		s.printIfUnprompted(text)
	}

	return s.confirm(ctx, confirmation{
		required:     required,
		withYesIntro: "To confirm without a terminal",
		consequences: consequences,
		question:     "Roll back? [y/N] ",
		ifDeclined:   "to roll back later:  " + s.rollbackHint(),
	})
}

// rollbackConsequences returns the paragraphs of the prompt that describe a rollback, except its effects on the data.
func (s *session) rollbackConsequences(before *api.Status, preview rollbackPreview) []string {
	paragraphs := preview.text(before)
	if situation.MayRestoreRejected(before) {
		paragraphs = append(paragraphs,
			preview.to+" may be a release that was rolled back: it is not known to be older than the running version.")
	}

	if flags := rollout.Flags(s.runOptions.Rollout); flags != "" {
		paragraphs = append(paragraphs, "The rollback uses "+flags+".")
	} else if situation.Large(before) {
		paragraphs = append(paragraphs,
			"Without --waves members roll back one at a time, unless the server has a default.")
	}

	if situation.Staged(before) {
		paragraphs = append(paragraphs, "The staged archive of "+screen.VersionText(before.Run.To)+" is removed.")
	}
	return paragraphs
}
