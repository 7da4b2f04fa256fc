package upgradecmd

import (
	"context"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/putback"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/preview"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// onlyData reports whether rollback --restore-data only has to restore the pre-upgrade copy of the data, because the
// binary is already rolled back.
func (s *session) onlyData(before *api.Status) bool {
	if !s.runOptions.RestoreData {
		return false
	}

	// Look for a member that has rolled back its binary, but kept data that the newer version may have changed.
	for _, member := range before.Members {
		if situation.CanRestoreCopy(member) && s.rollbackStaysOn(before, member.Version) {
			return true
		}
	}
	return false
}

// rollbackStaysOn reports whether the rollback command requests no change from the version running.
func (s *session) rollbackStaysOn(before *api.Status, running string) bool {
	switch s.runOptions.To {
	case running:
		return true
	case "": // the default target applies, if there is one and it is not reached yet
		reached := preview.Estimate(before, &api.RollbackOptions{}).Action == api.RollbackRepeats
		return reached || situation.Target(before) == ""
	}
	return false
}

// restoreOnly restores the pre-upgrade data of a server whose binary is already rolled back. It acts directly on the
// local process and files, as the put-back command does, because a rollback through the API cannot restart a server
// into the same binary. It requires a standalone server on this machine.
func (s *session) restoreOnly(ctx context.Context, before *api.Status) error {
	if !s.isLocalStandalone(ctx, before) {
		return &api.Refusal{
			Kind:    api.Conflict,
			Reason:  reasons.RolledBack,
			Message: "the binary is already rolled back, and only its data is left to restore",
			Remedy: "run this command on the machine of each server that status names:  " +
				s.tree.hint(s.cmd, "put-back", "--"+restoreFlag),
		}
	}

	const restoreData = true
	plan, err := putback.Look(ctx, before.ProgramPath, before.Members[0].Version, restoreData)
	if err != nil {
		return s.putBackError(before.ProgramPath, err)
	}

	s.warnUnusedRunFlags("only the data is restored, on this machine and without a run", selectsTarget)
	return s.doPutBack(ctx, plan)
}

// isLocalStandalone reports whether status comes from a standalone server that responds on this machine.
func (s *session) isLocalStandalone(ctx context.Context, status *api.Status) bool {
	if !situation.Single(status) || status.ProgramPath == "" {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	return anyAnswers(s.askEndpoints(ctx), status.ProgramPath)
}
