package decide

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// KnownObstacle returns a refusal if a member's report shows that it cannot roll back to version to, and otherwise nil.
// If includeChecks is set, a check that the member failed in the recorded rollback counts too.
func (v *View) KnownObstacle(id, to string, includeChecks bool) *api.Refusal {
	running := v.RunningVersion(id)
	if v.Irreversible(id) && running != to {
		return &api.Refusal{
			Kind:    api.NotReady,
			Reason:  reasons.DataNotReadable,
			Member:  id,
			Message: fmt.Sprintf("%s cannot roll back to %s: %s has migrated its data", id, to, running),
			Remedy:  "install a fixed release",
		}
	}

	// The member needs the target's binary, either kept or downloaded. That is known only once it has reported.
	if running != "" && !slices.Contains(v.versionsOn(id), to) && !v.mayFetch(to) {
		return &api.Refusal{
			Kind:    api.NotReady,
			Reason:  reasons.NoPrevious,
			Member:  id,
			Message: fmt.Sprintf("%s runs %s, and does not keep %s", id, running, to),
			Remedy:  MissingTargetRemedy(id, to),
		}
	}

	check := v.CheckResult(id)
	checkFailed := check != nil && check.Text != ""
	if includeChecks && checkFailed && v.Run.Kind == tracking.KindRollback {
		return &api.Refusal{
			Kind:    api.NotReady,
			Reason:  check.Reason,
			Member:  id,
			Message: check.Text,
			Remedy:  MissingTargetRemedy(id, to),
		}
	}
	return nil
}

// MissingTargetRemedy returns the advice for a member that lacks the rollback target to.
func MissingTargetRemedy(id, to string) string {
	return fmt.Sprintf("install %s on %s manually and start it, then try again; "+
		"or install a newer release, which brings all members to one version", to, id)
}

// CheckRollbackExclusions returns a refusal if a rollback cannot start. refusals has one entry for each member that is
// unable to roll back. Such a member may be excluded even if it is reachable. It then still counts toward the quorum.
func (v *View) CheckRollbackExclusions(refusals []*api.Refusal, excludedByOperator []string) error {
	// A fleet also excludes, automatically, the members that lack the target.
	excluded := excludedByOperator
	var unable []string
	for _, refusal := range refusals {
		unable = append(unable, refusal.Member)
		if v.Rules().SkipsMembers() && LacksTarget(refusal.Reason) {
			excluded = Union(excluded, []string{refusal.Member})
		}
	}
	anyRollsBack := len(v.Without(slices.Concat(unable, excluded)).Members) > 0

	// A member that cannot roll back blocks the rollback, unless it is excluded.
	var blocking []*api.Refusal
	for _, refusal := range refusals {
		if !slices.Contains(excluded, refusal.Member) {
			blocking = append(blocking, refusal)
		}
	}
	if len(blocking) > 0 {
		return refuseBlockedRollback(blocking, excluded, anyRollsBack)
	}
	if len(refusals) > 0 && !anyRollsBack {
		return refusals[0] // no member is left to roll back
	}

	// Excluding a member that could roll back follows the same rules as in an upgrade.
	return v.CheckExcludable(v.unjustifiedExclusions(excluded, unable))
}

// unjustifiedExclusions returns the members of excluded that could take part in the rollback. unable lists the members
// that are known to be unable to.
func (v *View) unjustifiedExclusions(excluded, unable []string) []string {
	if len(excluded) == 0 {
		return nil
	}

	justified := slices.Concat(unable, v.Rules().mayStayOutOfRollback())
	return slices.DeleteFunc(slices.Clone(excluded), func(id string) bool { return slices.Contains(justified, id) })
}

// refuseBlockedRollback merges the refusals in blocking into one. They come from the members that cannot roll back and
// are not excluded. anyRollsBack means that some other member can roll back.
func refuseBlockedRollback(blocking []*api.Refusal, excluded []string, anyRollsBack bool) *api.Refusal {
	first := blocking[0]
	if !LacksTarget(first.Reason) {
		return first // only refusals for a missing target binary are merged
	}

	// The first member lacks the target. Name all such members, and offer to exclude them if any member is left.
	var lacking, messages []string
	for _, refusal := range blocking {
		if LacksTarget(refusal.Reason) {
			lacking = append(lacking, refusal.Member)
			messages = append(messages, refusal.Message)
		}
	}

	combined := *first
	combined.Message = strings.Join(messages, "; ")
	if anyRollsBack {
		combined.Remedy = fmt.Sprintf("%s; or roll back without %s: rollback%s",
			first.Remedy, strings.Join(lacking, " and "), forgetFlags(slices.Concat(excluded, lacking)))
	}
	return &combined
}

// LacksTarget reports whether the reason code means that a member has no binary to roll back to.
func LacksTarget(reason string) bool {
	return reason == reasons.NoPrevious || reason == reasons.PreviousIsRunning || reason == reasons.PreviousChanged
}

// Staying returns a phrase such as "m1 stays on 1.0" for each reachable member that r excludes and leaves on another
// version.
func (v *View) Staying(r *runstate.Run) []string {
	var all []string
	for _, id := range r.Forgotten {
		running := v.RunningVersion(id)
		if v.Healthy(id) && running != "" && running != r.Archive.Version {
			all = append(all, id+" stays on "+running)
		}
	}
	return all
}
