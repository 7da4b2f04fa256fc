package upgradecmd

import (
	"context"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/putback"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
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
		return situation.Target(before) == "" || s.nothingToAsk(before)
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

// lacksCopy returns a refusal if --restore-data is set, but the status shows a member without the required data copy.
func (s *session) lacksCopy(before *api.Status) error {
	// Only --restore-data needs copies. While an archive is staged, this command leaves the check to the server.
	if !s.runOptions.RestoreData || situation.Staged(before) {
		return nil
	}

	for _, member := range before.Members {
		// A member that does not respond cannot report its copies, and --forget excludes a member from the rollback.
		if !member.Healthy || slices.Contains(s.runOptions.Forget, member.ID) {
			continue
		}

		to := versionNeedingCopy(before, &member)
		if to != "" && member.Data.CopyFor(to) == nil {
			return &api.Refusal{
				Kind:    api.NotReady,
				Reason:  reasons.NoCopy,
				Member:  member.ID,
				Message: term.Clean(member.ID) + " has no copy of its data for " + term.Clean(to),
				Remedy:  "roll back without --" + restoreFlag + ", or restore a backup manually",
			}
		}
	}
	return nil
}

// versionNeedingCopy returns the version for which member needs a copy of its data in a rollback, or "" if it would not
// roll back. Only a member whose previous version is the target does.
func versionNeedingCopy(before *api.Status, member *api.StatusMember) string {
	target := situation.Target(before)
	if deref(member.Previous) != target {
		return ""
	}
	return target
}
