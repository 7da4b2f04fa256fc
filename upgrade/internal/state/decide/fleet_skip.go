package decide

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// A fault that a member of a fleet had before a release is no evidence against that release. An upgrade skips such a
// member, which catches up later if it can. All functions here need the reports.

// BehindTarget reports whether a member of a fleet runs an older version than the target, or one that was rolled back.
func (v *View) BehindTarget(id string) bool {
	running := v.RunningVersion(id)
	target := v.Run.Fleet.Target.Version
	if running == "" || running == target {
		return false
	}
	return running == v.Run.Fleet.Undone || v.precedes(running, target)
}

// isStranded reports whether a member is behind the fleet's target and unable to catch up, so that an upgrade skips it.
func (v *View) isStranded(id string) bool {
	rollingBack := v.Run.Kind == tracking.KindRollback && v.Run.Status == tracking.Working
	if rollingBack || !v.BehindTarget(id) {
		return false
	}

	checked := v.CheckResult(id)
	if checked != nil && checked.Text != "" {
		return true // it has failed its checks too
	}

	// Otherwise it is still upgraded if the upgrade reinstalls the target, or if the leader is behind too, as all
	// members may then be.
	reinstallsTarget := v.Run.Archive.Version == v.Run.Fleet.Target.Version
	if reinstallsTarget || v.BehindTarget(v.Self) {
		return false
	}
	return v.Reports[id].Presence.Behind != ""
}

// cannotHold returns why a member refuses the staged release or has no space for it. It returns nil if the member has
// the release, or may still obtain it. It reads Report.Lacks, in which a member explains why it has no copy.
func (f *fleetRules) cannotHold(id string) *runstate.Lack {
	lack := f.Reports[id].Lacks
	if lack == nil || lack.Run != f.Run.ID {
		return nil
	}

	noSpace := lack.Reason == reasons.NoSpace || lack.Reason == reasons.StoreFull
	if lack.Refused || noSpace {
		return lack
	}
	return nil
}

// ExcuseMembers adjusts checks for the fleet members that an upgrade with settings would skip. It turns their failed
// checks into warnings, and adds a check that names each such member.
func (f *fleetRules) ExcuseMembers(checks []api.Check, settings tracking.Rollout) []api.Check {
	excuses := f.findExcuses(checks, settings)
	if f.skippingLeavesTooFew(excuses) {
		return checks
	}

	var added []api.Check
	named := map[string]bool{}
	for i, check := range checks {
		if !blocksMember(check) {
			continue
		}

		// A ready, up-to-date member counts as a failure. Its check remains a blocker if there are too many failures.
		member := check.Member
		countsAsFailure := !excuses.unready[member] && !f.view().BehindTarget(member)
		if countsAsFailure && excuses.failures > settings.MaxFailures {
			continue
		}

		checks[i].Severity = api.Warning
		checks[i].Skippable = false
		if !named[member] {
			named[member] = true
			added = append(added, f.willBeSkippedCheck(member, excuses.why[member]))
		}
	}
	return append(checks, added...)
}

// skippingLeavesTooFew reports whether skipping the members in excuses would leave none to upgrade, or too few that are
// ready. Their failed checks then remain blockers.
func (f *fleetRules) skippingLeavesTooFew(excuses memberExcuses) bool {
	answering := len(f.view().HealthyIDs())
	noneLeft := len(excuses.why) >= answering
	tooFewReady := len(excuses.unready) > 0 && answering-len(excuses.unready) <= f.MinAvailable
	return noneLeft || tooFewReady
}

// blocksMember reports whether check has failed on a particular member, and blocks an upgrade.
func blocksMember(check api.Check) bool {
	return check.Severity == api.Blocker && check.Result == api.Fail && check.Member != ""
}

// memberExcuses describes the fleet members whose failed checks block an upgrade.
type memberExcuses struct {
	why      map[string]string // by member ID, the reason to skip it
	unready  map[string]bool   // those that are not ready
	failures int               // number of those that count toward MaxFailures
}

// findExcuses finds one reason to skip each member with a check that blocks an upgrade with settings.
func (f *fleetRules) findExcuses(checks []api.Check, settings tracking.Rollout) memberExcuses {
	excuses := memberExcuses{why: map[string]string{}, unready: map[string]bool{}}

	// Not being ready takes precedence over the member's other checks.
	for _, check := range checks {
		if blocksMember(check) && check.ID == checkReady {
			excuses.why[check.Member] = "it is not ready"
			excuses.unready[check.Member] = true
		}
	}

	for _, check := range checks {
		member := check.Member
		if !blocksMember(check) || excuses.why[member] != "" {
			continue
		}

		// A member that is behind the fleet's target is skipped without counting as a failure.
		if f.view().BehindTarget(member) {
			excuses.why[member] = "it has not caught up with " + f.Run.Fleet.Target.Version +
				", and fails " + check.ID
			continue
		}
		excuses.failures++
		excuses.why[member] = fmt.Sprintf("it fails %s, which counts toward max-failures %d",
			check.ID, settings.MaxFailures)
	}
	return excuses
}

// willBeSkippedCheck returns the warning that an upgrade will skip member, for the reason why.
func (f *fleetRules) willBeSkippedCheck(member, why string) api.Check {
	return api.Check{
		ID:       api.CheckSkipped,
		Member:   member,
		Severity: api.Warning,
		Result:   api.Fail,
		At:       f.Now,
		Title:    member + " will be skipped: " + why + ".",
		Why:      "one machine should not stop a fleet",
		Fix:      api.Fix{Text: "fix or replace it; status shows whether it then catches up", Where: member},
	}
}

// Excused returns the set of members that the upgrade will skip, according to the checks that ExcuseMembers added.
func Excused(checks []api.Check) map[string]bool {
	ids := map[string]bool{}
	for _, check := range checks {
		if check.ID == api.CheckSkipped {
			ids[check.Member] = true
		}
	}
	return ids
}

// tooManySkipped returns a wait reason if skipped has more members than an automatic upgrade with settings may skip,
// and otherwise nil. No operator has examined them, and many at once suggest more than isolated bad machines.
func (f *fleetRules) tooManySkipped(settings tracking.Rollout, skipped []string) *tracking.Waiting {
	v := f.view()

	limit := 1 + len(v.Members)*5/100 // by default one member, plus 5%
	if settings.MaxDown != "" {
		limit = rollout.MaxDown(settings, len(v.Members))
	}
	if len(skipped) <= limit {
		return nil
	}

	message := fmt.Sprintf("an automatic upgrade skips at most %d of %d members, "+
		"and these are unreachable, not ready or behind: %s", limit, len(v.Members), ListNames(skipped, " "))
	return &tracking.Waiting{
		Gate:    GateAdmission,
		Reason:  reasons.TooManyDown,
		Member:  skipped[0],
		Because: skipped[:min(len(skipped), MaxNamed)],
		Message: message,
		Do:      "fix or replace them; or upgrade manually, or set a larger --max-down in the policy",
	}
}

// checkSkipLimit refuses to begin an automatic upgrade with settings that would skip too many members.
func (f *fleetRules) checkSkipLimit(settings tracking.Rollout) error {
	v := f.view()

	skipped := MemberIDsWhere(v.Members, func(id string) bool {
		return !v.Healthy(id) || v.unready(id) || v.isStranded(id) || v.LibraryTooOld(id)
	})

	wait := f.tooManySkipped(settings, skipped)
	if wait == nil {
		return nil
	}
	return &api.Refusal{
		Kind:    api.NotReady,
		Reason:  wait.Reason,
		Member:  wait.Member,
		Message: wait.Message,
		Remedy:  wait.Do,
	}
}

// holdForSkipped returns a wait reason if a running automatic upgrade would skip too many members, and otherwise nil.
func (f *fleetRules) holdForSkipped(skipped []string) *tracking.Waiting {
	v := f.view()

	if v.Run.By != ByPolicy {
		return nil
	}

	// There is no limit after NoWayBack, because every member then needs the release.
	if v.TooOldForData(v.Run.From) {
		return nil
	}

	// Members that joined during the run do not count.
	planned := slices.DeleteFunc(skipped, func(id string) bool { return slices.Contains(v.Run.Joined, id) })
	return f.tooManySkipped(v.rollout(), planned)
}

// SkipTimeout is how long a fleet waits for a member that sends heartbeats but makes no progress with the archive, its
// checks, or a turn in which it has changed nothing yet.
const SkipTimeout = 30 * time.Second

// fleetSkipTimeout returns how long to wait for a fleet member that makes no progress. That is SkipTimeout, or more in
// a large fleet, where members learn of changes later.
func (v *View) fleetSkipTimeout() time.Duration {
	return max(SkipTimeout, time.Duration(len(v.Members))*10*time.Millisecond)
}

// skipReason returns why the run skips a fleet member for now, or "" if it may get a turn.
func (v *View) skipReason(member cluster.Member) string {
	id := string(member.ID)
	report := v.Reports[id]
	switch {
	case id == v.Holder():
		return "is drained"
	case !v.isHealthy(member):
		return "does not answer"
	case report.Presence.Hung:
		return "hangs"
	case slices.Contains(v.Run.Stalled, id):
		return "made no progress in its turn"
	case v.LibraryTooOld(id):
		return "has a leaderlast older than " + features.OldestLibrary
	case v.LacksTarget(id):
		return "does not keep " + v.Run.Archive.Version
	case v.isStranded(id):
		return "is stranded on " + v.RunningVersion(id)
	}

	if checked := v.CheckResult(id); checked != nil {
		// The member is skipped if it is not ready now, or has failed the check of its readiness.
		if v.unready(id) || checked.Check == checkReady {
			return "is not ready"
		}
		// The member has passed its checks, or has failed one that counts toward MaxFailures.
		return ""
	}

	return v.uncheckedSkipReason(id)
}

// uncheckedSkipReason returns why the run skips a fleet member that has not run its checks, or "" while it still waits
// for them.
func (v *View) uncheckedSkipReason(id string) string {
	waiting := v.Local.WaitedFor[id] < v.fleetSkipTimeout() || v.awaitsRollbackFetch(id) || v.awaitsDownload(id)

	if v.unready(id) {
		if waiting && slices.Contains(v.Run.Joined, id) {
			return "" // it has just joined, and may be warming up
		}
		return "is not ready"
	}

	switch {
	case waiting:
		return ""
	case v.FetchesByWave() && !v.Holds(v.Reports[id]):
		return "could not fetch the release"
	}
	return "did not finish its checks in time"
}

// LacksTarget reports whether a member's checks found that it neither has the rollback target nor can fetch it.
func (v *View) LacksTarget(id string) bool {
	checked := v.CheckResult(id)
	return checked != nil && LacksTarget(checked.Reason)
}

// handleAllSkipped returns the coordinator's step when a run has skipped every member of a fleet. It waits for one to
// recover, unless none can get the rollback target.
func (f *fleetRules) handleAllSkipped() Step {
	v := f.view()

	mayGetTarget := func(id string) bool { return !v.LacksTarget(id) }
	if !slices.ContainsFunc(v.HealthyIDs(), mayGetTarget) {
		return v.failNotReady(v.Self, reasons.NoPrevious, v.CheckResult(v.Self).Text, 0)
	}

	return v.waitForAdmission(&tracking.Waiting{
		Gate:    GateAdmission,
		Reason:  reasons.ServerNotReady,
		Member:  v.Self,
		Message: "no member can be upgraded: " + f.describeSkipped(),
		Do:      "fix the cause; the upgrade then continues automatically",
	})
}

// describeSkipped lists the members that the run has skipped, with the reasons.
func (f *fleetRules) describeSkipped() string {
	v := f.view()

	var clauses []string
	for _, member := range v.Participants() {
		id := string(member.ID)
		if !v.Finished(id) && v.ToleratedFailure(id) == nil {
			clauses = append(clauses, id+" "+v.skipReason(member))
		}
	}

	for _, id := range v.Run.Left {
		if _, returned := v.MemberOf(id); !returned {
			clauses = append(clauses, id+" has left")
		}
	}
	return ListNames(clauses, ", ")
}

func (*fleetRules) SkipsMembers() bool { return true }

// cannotTakeTurn reports whether a member of a fleet cannot take a turn now. The others do not wait for it.
func (f *fleetRules) cannotTakeTurn(id string) bool {
	v := f.view()

	return !v.Healthy(id) || v.Reports[id].Presence.Hung || v.LibraryTooOld(id)
}

// mayStayOutOfRollback returns the members that do not keep the target, because whether they accept its archive shows
// only after the download.
func (f *fleetRules) mayStayOutOfRollback() []string {
	v := f.view()

	to := v.RollbackPlan().To
	return MemberIDsWhere(v.Members, func(id string) bool { return !slices.Contains(v.versionsOn(id), to) })
}

func (f *fleetRules) describeAbsent() string {
	text := ""
	if skipped := f.describeSkipped(); skipped != "" {
		text = "; skipped: " + skipped
	}

	// The unreachable members that had no turn are named above.
	down := slices.DeleteFunc(f.view().UnhealthyExcept(""), func(id string) bool { return !f.view().Finished(id) })
	return text + describeUnreachable(down)
}
