package upgradecmd

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// checkRunning refuses to join a run that works with other waves or limits than the flags ask for: they are fixed
// when it begins. The same flags again are fine.
func (s *session) checkRunning(now api.Status) error {
	asked, has := s.runOptions.Rollout, situation.Rollout(now)
	if now.Run == nil || now.Status != string(tracking.Working) || rollout.Resolve(asked, has) == rollout.Resolve(has, has) {
		return nil
	}
	with := "without waves or limits"
	if flags := rollout.Flags(has); flags != "" {
		with = "with " + flags
	}
	return &api.Refusal{Kind: api.Conflict, Reason: reasons.RunInProgress,
		Remedy:  "to change them, cancel it and begin again:  " + s.tree.hint(s.cmd, "cancel"),
		Message: "run " + term.ShortRun(now.Run.ID) + " is in progress " + with + ", and cannot take " + rollout.Flags(asked) + " any more"}
}

// warnRollbackPending says that the flags come too late for a rollback that waits for its upgrade to be cancelled. The status
// does not show what that was asked for with, so this may be the same command again.
func (s *session) warnRollbackPending() {
	s.unusedRunFlags("the rollback was already requested, and keeps its original options", selectsTarget)
}
