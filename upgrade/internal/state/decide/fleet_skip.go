package decide

import (
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// A fault that a member of a fleet had before a release is no evidence against that release. An upgrade skips such a
// member, which catches up later if it can. All functions here need the reports.

// BehindTarget reports whether a member of a fleet runs an older version than the target, or one that was rolled back.
func (v *View) BehindTarget(id string) bool {
	f := v.Run.Fleet
	runs := v.runningVersion(id)
	return runs != "" && runs != f.Target.Version && (runs == f.Undone || v.precedes(runs, f.Target.Version))
}

// isStranded reports whether a member is behind the fleet's target and unable to catch up, so that an upgrade skips it.
// A member that passes its checks is still upgraded if the upgrade reinstalls the target, or if the leader is behind
// too, as all members may then be.
func (v *View) isStranded(id string) bool {
	if v.Run.Kind == tracking.KindRollback && v.Run.Status == tracking.Working || !v.BehindTarget(id) {
		return false
	}
	if c := v.checkResult(id); c != nil && c.Text != "" {
		return true
	}
	repeats := v.Run.Archive.Version == v.Run.Fleet.Target.Version
	return v.Reports[id].Presence.Behind != "" && !repeats && !v.BehindTarget(v.Self)
}

// cannotHold returns why a member refuses the staged release or has no space for it. It returns nil if the member has
// the release, or may still obtain it. It reads Report.Lacks, in which a member explains why it has no copy.
func (v *View) cannotHold(id string) *tracking.Lack {
	l := v.Reports[id].Lacks
	if l == nil || l.Run != v.Run.ID || !l.Refused && l.Reason != reasons.NoSpace && l.Reason != reasons.StoreFull {
		return nil
	}
	return l
}

// refusedByFleet returns a member that refuses the release or has no space for it, if that is true of most ready,
// up-to-date fleet members. Otherwise it returns "", and leaves such members to the run's failure limit.
func (v *View) refusedByFleet() string {
	sound := slices.DeleteFunc(v.healthyIDs(), func(id string) bool { return v.BehindTarget(id) || v.unready(id) })
	refusing := slices.DeleteFunc(slices.Clone(sound), func(id string) bool { return v.cannotHold(id) == nil })
	if !v.Fleet || 2*len(refusing) <= len(sound) {
		return ""
	}
	return refusing[0]
}

// ExcuseMembers downgrades the failed checks of fleet members that an upgrade with r would skip to warnings, and adds a
// check that names each such member. The checks remain blockers if the upgrade cannot do without those members.
func (v *View) ExcuseMembers(checks []api.Check, r tracking.Rollout) []api.Check {
	blocks := func(k api.Check) bool { return k.Severity == api.Blocker && k.Result == api.Fail && k.Member != "" }
	why := map[string]string{}
	down := map[string]bool{}
	failures := 0
	for _, k := range checks {
		if blocks(k) && k.ID == checkReady {
			why[k.Member] = "it is not ready"
			down[k.Member] = true
		}
	}
	for _, k := range checks {
		switch {
		case !blocks(k) || why[k.Member] != "":
		case v.BehindTarget(k.Member):
			why[k.Member] = "it has not caught up with " + v.Run.Fleet.Target.Version + ", and fails " + k.ID
		default:
			failures++
			why[k.Member] = fmt.Sprintf("it fails %s, which counts toward max-failures %d", k.ID, r.MaxFailures)
		}
	}
	answering := v.healthyIDs()
	if !v.Fleet || len(why) >= len(answering) || len(down) > 0 && len(answering)-len(down) <= v.MinAvailable {
		return checks
	}
	var named []api.Check
	for i, k := range checks {
		if !blocks(k) || failures > r.MaxFailures && !down[k.Member] && !v.BehindTarget(k.Member) {
			continue
		}
		checks[i].Severity = api.Warning
		checks[i].Skippable = false
		if why[k.Member] != "" {
			named = append(named, api.Check{
				ID: api.CheckSkipped, Member: k.Member, Severity: api.Warning, Result: api.Fail, At: v.Now,
				Title: k.Member + " will be skipped: " + why[k.Member] + ".", Why: "one machine should not stop a fleet",
				Fix: api.Fix{Text: "fix or replace it; status shows whether it then catches up", Where: k.Member},
			})
			why[k.Member] = ""
		}
	}
	return append(checks, named...)
}

// Excused returns the set of members that the upgrade will skip, according to the checks that ExcuseMembers added.
func Excused(checks []api.Check) map[string]bool {
	ids := map[string]bool{}
	for _, k := range checks {
		if k.ID == api.CheckSkipped {
			ids[k.Member] = true
		}
	}
	return ids
}

// tooManySkipped returns a wait reason if skipped has more members than an automatic upgrade with r may skip, and
// otherwise nil. No operator has examined them, and many at once suggest more than isolated bad machines.
func (v *View) tooManySkipped(r tracking.Rollout, skipped []string) *tracking.Waiting {
	most := 1 + len(v.Members)*5/100
	if r.MaxDown != "" {
		most = rollout.MaxDown(r, len(v.Members))
	}
	if len(skipped) <= most {
		return nil
	}
	return &tracking.Waiting{
		Gate: GateAdmission, Reason: reasons.TooManyDown, Member: skipped[0], Because: skipped[:min(len(skipped), maxNamed)],
		Message: fmt.Sprintf("an automatic upgrade skips at most %d of %d members, "+
			"and these are unreachable, not ready or behind: %s", most, len(v.Members), list(skipped, " ")),
		Do: "fix or replace them; or upgrade manually, or set a larger --max-down in the policy",
	}
}

// checkSkipLimit refuses to begin an automatic upgrade with r that would skip too many members.
func (v *View) checkSkipLimit(r tracking.Rollout) error {
	bad := func(id string) bool { return !v.Healthy(id) || v.unready(id) || v.isStranded(id) }
	if w := v.tooManySkipped(r, memberIDsWhere(v.Members, bad)); w != nil {
		return &api.Refusal{Kind: api.NotReady, Reason: w.Reason, Member: w.Member, Message: w.Message, Remedy: w.Do}
	}
	return nil
}

// holdForSkipped returns a wait reason if a running automatic upgrade would skip too many members, and otherwise nil.
// Members that joined during the run do not count. There is no limit after NoWayBack, because every member then needs
// the release.
func (v *View) holdForSkipped(skipped []string) *tracking.Waiting {
	if v.Run.By != ByPolicy || v.tooOld(v.Run.From) {
		return nil
	}
	joined := func(id string) bool { return slices.Contains(v.Run.Joined, id) }
	return v.tooManySkipped(v.rollout(), slices.DeleteFunc(skipped, joined))
}

// FitterLeader returns a member that should lead in place of the local one; "" if there is none. The leader downloads
// and starts automatic upgrades, which it may be unable to do if it is not ready, or behind.
func (v *View) FitterLeader() string {
	if !v.Leads() || v.Run.Status == tracking.Working || !v.Reports[v.Self].Presence.Unready && !v.BehindTarget(v.Self) {
		return ""
	}
	fit := func(m cluster.Member) bool { return v.serves(m) && !v.BehindTarget(string(m.ID)) }
	if i := slices.IndexFunc(v.Members, fit); i >= 0 {
		return string(v.Members[i].ID)
	}
	return ""
}
