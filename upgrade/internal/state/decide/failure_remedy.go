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

	// A member that has timed out after its migration cannot roll back. The advice for a timeout does not fit then,
	// because a retry would spread that release.
	migrated := v.Irreversible(member) && v.RunningVersion(member) == v.Run.Archive.Version
	if reason == reasons.MemberTimeout && migrated {
		reason = reasons.NoWayBack
	}

	status := &api.StatusRun{
		Reason:       &reason,
		FailedMember: &member,
	}
	if check := v.FailedCheck(member); check != "" {
		status.FailedCheck = &check
	}

	// A run that fails while staging gets no start time, which tells Remedy that there is nothing to retry.
	if v.Run.Status != tracking.Staging {
		status.StartedAt = &v.Run.Started
	}
	return situation.Remedy(status)
}

// FailedCheck returns the ID of the prerequisite check that member failed, or "" if it failed none or several.
func (v *View) FailedCheck(member string) string {
	if c := v.CheckResult(member); c != nil {
		return c.Check
	}
	return ""
}
