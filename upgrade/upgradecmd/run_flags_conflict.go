package upgradecmd

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// checkRunning returns a refusal if a run is in progress with other waves or limits than the flags request, since these
// are fixed at its start. Repeating the same flags is allowed.
func (s *session) checkRunning(now *api.Status) error {
	if now.Run == nil || now.Status != string(tracking.Working) {
		return nil
	}

	asked := s.runOptions.Rollout
	current := situation.Rollout(now)
	overridden := rollout.Resolve(asked, current)  // the run's settings, overridden by the flags
	unchanged := rollout.Resolve(current, current) // the run's settings, in the same canonical form
	if overridden == unchanged {
		return nil
	}

	settingsText := "without waves or limits"
	if flags := rollout.Flags(current); flags != "" {
		settingsText = "with " + flags
	}
	return &api.Refusal{
		Kind:   api.Conflict,
		Reason: reasons.RunInProgress,
		Message: "run " + term.ShortRun(now.Run.ID) + " is in progress " + settingsText +
			", and cannot take " + rollout.Flags(asked) + " any more",
		Remedy: "to change them, cancel it and begin again:  " + s.tree.hint(s.cmd, "cancel"),
	}
}

// warnRollbackPending warns that run options have no effect on a rollback that was already requested. It does not
// refuse them, because the status does not show the original options, which may be the same.
func (s *session) warnRollbackPending() {
	s.warnUnusedRunFlags("the rollback was already requested, and keeps its original options", selectsTarget)
}
