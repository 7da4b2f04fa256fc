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
func (v View) BehindTarget(id string) bool {
	f, runs := v.Run.Fleet, v.runningVersion(id)
	return runs != "" && runs != f.Target.Version && (runs == f.Undone || v.precedes(runs, f.Target.Version))
}

// isStranded reports whether a member cannot reach the target, so that an upgrade skips it. A member that passes its checks
// is still upgraded in two cases: the upgrade repeats the target, or the leader is behind too, as all members may be.
func (v View) isStranded(id string) bool {
	if v.Run.Kind == tracking.KindRollback && v.Run.Status == tracking.Working || !v.BehindTarget(id) {
		return false
	}
	if c := v.checkResult(id); c != nil && c.Text != "" {
		return true
	}
	repeats := v.Run.Archive.Version == v.Run.Fleet.Target.Version
	return v.Reports[id].Presence.Behind != "" && !repeats && !v.BehindTarget(v.Self)
}

// cannotHold returns why a member will not get the staged release; nil if it has it, or still may.
func (v View) cannotHold(id string) *tracking.Lack {
	l := v.Reports[id].Lacks
	if l == nil || l.Run != v.Run.ID || !l.Refused && l.Reason != reasons.NoSpace && l.Reason != reasons.StoreFull {
		return nil
	}
	return l
}

// refusedByFleet returns a member that cannot hold the release, if most of the sound members cannot; "" otherwise. A
// few are left to the run, which knows how many failures are allowed.
func (v View) refusedByFleet() string {
	sound := slices.DeleteFunc(v.healthyIDs(), func(id string) bool { return v.BehindTarget(id) || v.unready(id) })
	refusing := slices.DeleteFunc(slices.Clone(sound), func(id string) bool { return v.cannotHold(id) == nil })
	if !v.Fleet || 2*len(refusing) <= len(sound) {
		return ""
	}
	return refusing[0]
}

// ExcuseMembers turns the failed checks of members that an upgrade with r would go on without into warnings, and adds a
// check that names each of them. The checks go on blocking if the upgrade could not do without those members.
func (v View) ExcuseMembers(checks []api.Check, r tracking.Rollout) []api.Check {
	blocks := func(k api.Check) bool { return k.Severity == api.Blocker && k.Result == api.Fail && k.Member != "" }
	why, down, failures := map[string]string{}, map[string]bool{}, 0
	for _, k := range checks {
		if blocks(k) && k.ID == checkReady {
			why[k.Member], down[k.Member] = "it is not ready", true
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
		if checks[i].Severity, checks[i].Skippable = api.Warning, false; why[k.Member] != "" {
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

// Excused returns the members that ExcuseMembers has named in checks.
func Excused(checks []api.Check) map[string]bool {
	ids := map[string]bool{}
	for _, k := range checks {
		if k.ID == api.CheckSkipped {
			ids[k.Member] = true
		}
	}
	return ids
}

// tooManySkipped says that an automatic upgrade with r may not skip those members; nil if it may. Nobody has looked at
// them, and many at once are no longer single bad machines.
func (v View) tooManySkipped(r tracking.Rollout, skipped []string) *tracking.Waiting {
	most := 1 + len(v.Members)*5/100
	if r.MaxDown != "" {
		most = rollout.MaxDown(r, len(v.Members))
	}
	if len(skipped) <= most {
		return nil
	}
	return &tracking.Waiting{
		Gate: "A", Reason: reasons.TooManyDown, Member: skipped[0], Because: skipped[:min(len(skipped), maxNamed)],
		Message: fmt.Sprintf("an automatic upgrade skips at most %d of %d members, "+
			"and these are unreachable, not ready or behind: %s", most, len(v.Members), list(skipped, " ")),
		Do: "fix or replace them; or upgrade manually, or set a larger --max-down in the policy",
	}
}

// checkSkipLimit refuses to begin an automatic upgrade with r that would skip too many members.
func (v View) checkSkipLimit(r tracking.Rollout) error {
	bad := func(id string) bool { return !v.Healthy(id) || v.unready(id) || v.isStranded(id) }
	if w := v.tooManySkipped(r, memberIDsWhere(v.Members, bad)); w != nil {
		return &api.Refusal{Kind: api.NotReady, Reason: w.Reason, Member: w.Member, Message: w.Message, Remedy: w.Do}
	}
	return nil
}

// holdForSkipped is the wait of an automatic upgrade that has come to skip too many members; nil if it has not. Members
// that have joined since do not count, and after NoWayBack every member needs the release.
func (v View) holdForSkipped(skipped []string) *tracking.Waiting {
	if v.Run.By != ByPolicy || v.tooOld(v.Run.From) {
		return nil
	}
	joined := func(id string) bool { return slices.Contains(v.Run.Joined, id) }
	return v.tooManySkipped(v.rollout(), slices.DeleteFunc(skipped, joined))
}

// FitterLeader returns a member that should lead in place of the local one; "" if there is none. The leader downloads
// and starts automatic upgrades, which it may be unable to do if it is not ready, or behind.
func (v View) FitterLeader() string {
	if !v.Leads() || v.Run.Status == tracking.Working || !v.Reports[v.Self].Presence.Unready && !v.BehindTarget(v.Self) {
		return ""
	}
	fit := func(m cluster.Member) bool { return v.serves(m) && !v.BehindTarget(string(m.ID)) }
	if i := slices.IndexFunc(v.Members, fit); i >= 0 {
		return string(v.Members[i].ID)
	}
	return ""
}
