package decide

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// remedyFor returns the advice that the record keeps for a run that fails at member; "" if it was cancelled.
func (v View) remedyFor(member, reason string) string {
	if reason == reasons.Cancelled {
		return ""
	}
	if reason == reasons.MemberTimeout && v.irreversible(member) && v.runningVersion(member) == v.Run.Archive.Version {
		reason = reasons.NoWayBack // a retry would spread the release
	}
	started := &v.Run.Started
	if v.Run.Status == tracking.Staging {
		started = nil
	}
	return situation.Remedy(&api.StatusRun{Reason: &reason, FailedMember: &member,
		FailedCheck: NilIfEmpty(v.failedCheck(member)), StartedAt: started})
}

// failedCheck returns the ID of the prerequisite check that member failed, or "" if it failed none or several.
func (v *View) failedCheck(member string) string {
	if c := v.checkResult(member); c != nil {
		return c.Check
	}
	return ""
}
