package upgradecmd

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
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

// runRollback implements the rollback command. It shows the server's preview, asks for confirmation, and has the server
// start the rollback.
func runRollback(ctx context.Context, s *session, args []string) error {
	c, before, err := s.beginRollback(ctx, args, "rollback takes no arguments; to name a version, use --to")
	if err != nil {
		return err
	}
	if s.runOptions.Now && s.runOptions.RestoreData {
		return usagef("--now and --%s cannot be combined: the data copy is not known during an upgrade", restoreFlag)
	}

	if s.onlyData(&before) {
		return s.restoreOnly(ctx, &before)
	}
	if pending := situation.PendingRollback(&before); pending != nil { // --now was requested before
		s.warnRollbackPending()
		return s.rollbackNow(ctx, c, before, cmp.Or(s.runOptions.To, pending.To))
	}

	// A rollback in progress keeps its waves and limits, so checkRunning refuses flags that ask for others.
	if situation.IsRollback(before.Run) {
		if err := s.checkRunning(&before); err != nil {
			return err
		}
	}

	plan, err := s.previewRollback(ctx, c, &before)
	if err != nil {
		return s.advise(err, &before)
	}
	if err := s.confirmRollback(ctx, &before, &plan); err != nil {
		return err
	}

	to := cmp.Or(plan.To, s.runOptions.To) // the request gets no other target than the confirmed one
	if plan.Action == api.RollbackQueued {
		return s.rollbackNow(ctx, c, before, to)
	}
	return s.startFollowUp(ctx, c, before, followUp{
		moves: plan.Moves,
		begin: func(ctx context.Context, c client) (string, error) {
			return s.requestRollback(ctx, c, &before, s.runOptions.ForRollback(to))
		},
		describe: func(run *api.StatusRun, of *string) {
			*run = describeRollback(run, of, &before, plan.Moves)
		},
		defaultRemedy: "after the fix:  " + s.again(),
	})
}

// describeRollback returns a description of the rollback that has just started. before is the status from before the
// request. template is a copy of the previous run, but has the rollback's ID. previousID is the ID of the previous run,
// or nil if there was none.
func describeRollback(template *api.StatusRun, previousID *string, before *api.Status,
	moves []api.RollbackMove) api.StatusRun {
	// By default, the rollback reverses the previous run. The preview is better if any member moves.
	rollback := api.StatusRun{ID: template.ID, Kind: tracking.KindRollback, From: template.To, To: template.From}
	if len(moves) > 0 {
		rollback.From = moves[0].From
		rollback.To = moves[0].To
	}

	// A run that was removed may never have started, and a rollback refers to the first attempt instead of a retry.
	if !situation.Idle(*before) && template.RetryOf == nil && situation.Undoes(before) {
		rollback.RollbackOf = previousID
	}
	return rollback
}

// furtherLines returns a hint with the command that rolls back to the version that is still available, or nil if there
// is none. It is printed when a rollback command changed nothing because the last upgrade was already undone.
func furtherLines(v term.View, s *api.Status) []string {
	if !situation.Allows(s, "rollback") {
		return nil
	}
	command := v.Hint(situation.RollbackCommand(s)...)
	return []string{"To roll back to " + term.Clean(situation.Target(s)) + ":  " + command}
}
