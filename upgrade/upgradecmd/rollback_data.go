package upgradecmd

import (
	"cmp"
	"context"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/putback"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// onlyData reports whether rollback --restore-data only has to restore the pre-upgrade copy of the data. That is so if
// a member has already rolled back its binary but kept data that the newer version may have changed, and no further
// version change is requested.
func (s *session) onlyData(before *api.Status) bool {
	to := s.runOptions.To
	return s.runOptions.RestoreData && slices.ContainsFunc(before.Members, func(m api.StatusMember) bool {
		return situation.CanRestoreCopy(m) && (to == m.Version || to == "" && (situation.Target(before) == "" || s.nothingToAsk(before)))
	})
}

// restoreOnly restores the pre-upgrade data of a server whose binary is already rolled back. It acts directly on the
// local process and files, as the put-back command does, because a rollback through the API cannot restart a server
// into the same binary. It requires a standalone server on this machine.
func (s *session) restoreOnly(ctx context.Context, before *api.Status) error {
	ask, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	path := before.ProgramPath
	if !situation.Single(before) || path == "" ||
		!slices.ContainsFunc(s.askEndpoints(ask), func(r endpointReply) bool { return r.answers(path) }) {
		return &api.Refusal{Kind: api.Conflict, Reason: reasons.RolledBack,
			Message: "the binary is already rolled back, and only its data is left to restore",
			Remedy: "run this command on the machine of each server that status names:  " +
				s.tree.hint(s.cmd, "put-back", "--"+restoreFlag)}
	}
	p, err := putback.Look(ctx, path, before.Members[0].Version, true)
	if err != nil {
		return s.putBackError(path, err)
	}
	s.unusedRunFlags("only the data is restored, on this machine and without a run", selectsTarget)
	return s.doPutBack(ctx, p)
}

// lacksCopy returns a refusal if --restore-data is set, but the status shows a member without the required data copy.
func (s *session) lacksCopy(before *api.Status) error {
	for _, m := range before.Members {
		to := cmp.Or(situation.Target(before), deref(m.Previous)) // the oldest servers report no target
		goes := to != "" && deref(m.Previous) == to && m.Healthy && !slices.Contains(s.runOptions.Forget, m.ID)
		if s.runOptions.RestoreData && goes && m.Data.CopyFor(to) == nil && !situation.Staged(before) {
			return &api.Refusal{Kind: api.NotReady, Reason: reasons.NoCopy, Member: m.ID,
				Message: term.Clean(m.ID) + " has no copy of its data for " + term.Clean(to),
				Remedy:  "roll back without --" + restoreFlag + ", or restore a backup manually"}
		}
	}
	return nil
}
