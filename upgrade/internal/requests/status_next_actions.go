package requests

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/statusof"
)

// offeredActions returns the commands that an operator may use now: those of nextActions, adjusted for a restart and
// for disabled upgrades.
func (h *Handler) offeredActions(v *decide.View, status *api.Status, duplicated []string) []string {
	actions := nextActions(v, status, duplicated)
	if situation.HeldMember(status.RollingRestart) != "" {
		actions = decide.Union(actions, []string{"resume", "cancel"})
	} else if situation.Restarts(status) {
		// During a rolling restart or a drain, an operator can only roll back or cancel.
		actions = slices.DeleteFunc(actions, func(verb string) bool { return verb != "rollback" })
		actions = append(actions, "cancel")
	}
	if h.Disabled != nil {
		actions = slices.DeleteFunc(actions, func(verb string) bool { return verb == "stage" })
	}
	return actions
}

// nextActions returns the commands that apply to the run in v. The members, the alarms and the rollback of status must
// be set. duplicated lists the member IDs that several servers share.
func nextActions(v *decide.View, status *api.Status, duplicated []string) []string {
	run := &v.Run
	rollbackDue := v.DueRollback().Version != "" // a database restore or failover has erased a rollback
	canCommit := !rollbackDue && len(duplicated) == 0 && commitApplies(v, status.Members)

	// Offer a rollback if it would change something, and would not merely continue a failed rollback.
	rollbackHasEffect := len(status.Rollback.Members) > 0 || rollbackDue
	canRollBack := rollbackHasEffect && !v.ResumesRollback()
	actions := statusof.Actions(run, canCommit, canRollBack)

	if resumeOverrules(run, status.Alarms) && len(actions) > 0 {
		actions = decide.Union([]string{"resume"}, actions)
	}
	return withoutExpiredStarts(v, actions)
}

// resumeOverrules reports whether the command resume would overrule one of alarms. It does so only between runs, and
// never for a damaged replica, which needs a repair instead.
func resumeOverrules(run *runstate.Run, alarms []api.Alarm) bool {
	overrulable := slices.ContainsFunc(alarms, func(alarm api.Alarm) bool {
		return alarm.Source != situation.AlarmDamage
	})
	return overrulable && run.Status != tracking.Working
}

// withoutExpiredStarts removes start and retry from actions if the archive in v has expired, since they would be
// refused.
func withoutExpiredStarts(v *decide.View, actions []string) []string {
	expires := v.Run.Archive.Expires
	if expires.IsZero() || v.Now.Before(expires) {
		return actions
	}
	return slices.DeleteFunc(actions, func(verb string) bool { return verb == "start" || verb == "retry" })
}

// commitApplies reports whether a commit would delete a previous binary, and neither the fleet's state nor an old
// process of a hand-over prevents that.
func commitApplies(v *decide.View, members []api.StatusMember) bool {
	keepsPrevious := slices.ContainsFunc(members, func(m api.StatusMember) bool { return m.Previous != nil })
	if !keepsPrevious || v.Committed() {
		return false
	}
	if v.Run.Fleet.Halted != "" || v.Outdated() != "" {
		return false
	}
	hasOldProcess := slices.ContainsFunc(members, func(m api.StatusMember) bool { return len(m.Old) > 0 })
	return !hasOldProcess
}
