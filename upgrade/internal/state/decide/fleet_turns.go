package decide

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// In a fleet no member is indispensable, so these rules replace those of a cluster:
//
//   - The gates require only that MinAvailable other members serve.
//   - A member that cannot take a turn is skipped (see skipReason), and gets one if it recovers in time. Any other
//     failed check counts toward MaxFailures.
//   - A member that leaves releases its turn. One that misses its heartbeats after its permission to restart keeps the
//     turn, so that no other takes its place. The run fails once that member is evicted and its trial has timed out.
//   - A finished run sets the target version, which late members install on their own: see fleet_may_catch_up.go.
//   - After the database has lost commits, turns without a permission to restart are revoked, and none is granted until
//     an operator resumes.

// checkReady is the ID of the check that asks the application whether it is ready.
const checkReady = api.CheckServerReady

// unready reports whether a fleet member must become ready before it takes part in the run. A member that is too old
// for the shared data is exempt, because it never would.
func (v *View) unready(id string) bool {
	return v.Reports[id].Presence.Unready && !v.Local.ReadinessWaived && !v.TooOldForData(v.RunningVersion(id))
}

// grant skips the members that cannot take a turn.
func (f *fleetRules) grant() Step {
	v := f.view()

	participants := v.Participants()
	engaged := v.InTurnOrFailed()

	// Group the members by their progress.
	var (
		due       = make([]string, 0, len(participants)) // followers that have passed their checks
		dueLeader *cluster.Member                        // the leader, if it has passed its checks
		skipped   []string                               // members that cannot take a turn now
		done      int                                    // members that have the release
		unchecked int                                    // members whose checks are still to come
	)
	for i, member := range participants {
		id := string(member.ID)
		checked := v.CheckResult(id)
		switch {
		case engaged[id]:
			continue
		case v.Finished(id):
			done++
		case v.skipReason(member) != "":
			skipped = append(skipped, id)
		case checked == nil && f.delaysFirstTurn(id):
			// The run's first turn waits a limited time for this member's checks.
			waited := max(v.Local.WaitedFor[id], v.Local.CoordinatedFor)
			return Step{Wait: v.fleetSkipTimeout() - waited}
		case checked == nil:
			unchecked++
		case checked.Text != "": // Text describes a failed check
			return v.checkFailed(id, *checked, v.CountUpgraded(participants))
		case member.Leader:
			dueLeader = &participants[i]
		default:
			due = append(due, id)
		}
	}

	if wait := f.holdForSkipped(skipped); wait != nil {
		return v.waitForAdmission(wait)
	}

	// The leader becomes due when it is the last member left. It also does if it is not serving, because its outage may
	// be blocking the other turns.
	if dueLeader != nil {
		isLast := len(due) == 0 && unchecked == 0
		mayBlockOthers := len(due) > 0 && !v.serves(*dueLeader)
		if isLast || mayBlockOthers {
			due = append(due, string(dueLeader.ID))
		}
	}

	switch {
	case len(due) > 0:
		return f.grantFetched(due, done, len(participants))
	case unchecked > 0:
		return Step{Wait: time.Second}
	case done == 0 && len(engaged) == 0: // no member is upgraded, has a turn or has failed, so all were skipped
		return f.handleAllSkipped()
	}
	return v.finish(done)
}

// delaysFirstTurn reports whether a fleet's first turn still waits for the checks of member id. It waits a limited time
// for the planned members, unless they fetch the release only shortly before their turns.
func (f *fleetRules) delaysFirstTurn(id string) bool {
	v := f.view()

	if v.FetchesByWave() || !NoTurnGranted(&v.Run) {
		return false
	}
	return v.Local.CoordinatedFor < v.fleetSkipTimeout() && !slices.Contains(v.Run.Joined, id)
}

// downUntilItsTurn reports whether member is out of service, and awaits a turn that may restore its service. Such a
// member goes ahead of one whose restart the availability limits block.
func (f *fleetRules) downUntilItsTurn(member cluster.Member) bool {
	v := f.view()

	id := string(member.ID)
	if !v.alreadyOutOfService(id) {
		return false
	}

	checked := v.CheckResult(id)
	passedChecks := checked != nil && checked.Text == ""
	if !passedChecks || v.skipReason(member) != "" {
		return false
	}

	hasHadTurn := v.Finished(id) || v.Run.Turn(id) != nil || v.ToleratedFailure(id) != nil
	return !hasHadTurn
}

// LeaveFleet returns the write with which the local member releases its turn or catch-up slot before it leaves the
// fleet, or the zero Step if it has neither.
func (v View) LeaveFleet() Step {
	turn := v.Run.Turn(v.Self)
	if turn == nil {
		if slices.Contains(v.Run.Fleet.CatchingUp, v.Self) {
			return writeRun(v.withoutSlot(v.Self))
		}
		return Step{}
	}
	if turn.State == tracking.TurnFailed || v.Run.Status != tracking.Working {
		return Step{} // the turn or the run has stopped already
	}

	// Do not take away a failure that only this member knows of.
	if step := v.reportOwnFailure(*turn); step.Do != ActNothing {
		return step
	}

	// The platform may be stopping this member because its new binary is unhealthy. The turn then fails, so that the
	// release does not spread.
	if trouble := v.lastingTroubleOnTrial(*turn); trouble != "" {
		text := fmt.Sprintf("was stopped while running %s, which %s", v.Local.Version, trouble)
		return v.FailTurn(*turn, reasons.Vanished, text)
	}
	return v.dropTurn(v.Self, "member.discarded", "leaves the fleet; it was "+describeState(turn.State))
}

// lastingTroubleOnTrial returns what is wrong with the new binary in turn, the local member's, if the binary is still
// unhealthy after a while, and otherwise "". Platforms shut such servers down gracefully and replace them, so a bad
// release would spread through the fleet unless that failed the turn.
func (v *View) lastingTroubleOnTrial(turn tracking.Turn) string {
	if turn.State != tracking.Rejoining || !v.HasRejoinReport(turn) {
		return ""
	}
	if v.Local.InStateFor[v.Self] < SkipTimeout {
		return ""
	}
	return v.Reports[v.Self].Rejoin.Trouble
}

// MemberIDsWhere returns the IDs of the members for which ok reports true.
func MemberIDsWhere(members []cluster.Member, ok func(id string) bool) (ids []string) {
	for _, m := range members {
		if ok(string(m.ID)) {
			ids = append(ids, string(m.ID))
		}
	}
	return ids
}

// Duplicates returns the IDs that several running servers of a fleet share.
func (v *View) Duplicates() (ids []string) {
	for _, m := range v.Members {
		if m.Healthy && v.Reports[string(m.ID)].Presence.Duplicate {
			ids = append(ids, string(m.ID))
		}
	}
	return ids
}

// nextStep attends to the duties that only a fleet member has, before and after its step in the run.
func (f *fleetRules) nextStep() Step {
	v := f.view()

	// Handle lost database commits before acting on the record.
	if step := v.repairRecord(); step.Do != ActNothing {
		return step
	}
	if _, listed := v.MemberOf(v.Self); !listed {
		return Step{Wait: slotPoll} // the member rejoins automatically
	}

	// Announce the local binary's irreversible migration.
	if v.Local.IrreversibleUnshared {
		if step := v.ShareIrreversible(); step.Do != ActNothing {
			return step
		}
	}

	// Forbid a local rollback if the previous binary cannot read the shared data.
	if f.onlyFallbackIsTooOld() {
		return Step{Do: ActForbidRollback}
	}
	// Allow it again once an operator has retracted that restriction.
	if v.rollbackBanRetracted() {
		return Step{Do: ActAllowRollback}
	}

	if report := v.Reports[v.Self]; report.Boot != v.Boot || report.Presence != v.Local.Presence {
		return Step{Do: ActReport}
	}

	runStep := v.nextByRole()
	if runStep.Do != ActNothing {
		return runStep
	}

	// The run needs nothing, so work toward the fleet's target version.
	step := v.catchUp()
	step.Wait = Soonest(step.Wait, runStep.Wait)
	return step
}

// onlyFallbackIsTooOld reports whether the running binary can read the shared data, but the previous one cannot, which
// forbids a local rollback. If neither can, the rollback stays possible, because the minimum version may be retracted.
func (f *fleetRules) onlyFallbackIsTooOld() bool {
	v := f.view()

	return v.TooOldForData(v.Local.Fallback) && !v.TooOldForData(v.Local.Version)
}

// A fleet member learns of its grant with its next heartbeat, whose interval grows with the fleet: it is 42 seconds for
// 10,000 members on PostgreSQL. A large fleet's run therefore announces the next members in advance.
const (
	announceFrom  = 300 // only in fleets with more members than this
	announceShare = 40  // one member in this many is announced
)

// announce lists the first members of waiting in r.Wave.Next, so that in a large fleet they can poll for their grants.
func (f *fleetRules) announce(r *runstate.Run, waiting []string) {
	v := f.view()

	if !v.InWaves() || len(v.Members) <= announceFrom {
		return
	}
	count := min(len(waiting), len(v.Members)/announceShare)
	r.Wave.Next = slices.Clone(waiting[:count])
}

// ComesNext reports whether the run lists the local member among those that will soon get a turn. Such a member polls
// for its grant, rather than waiting for its next heartbeat.
func (v *View) ComesNext() bool {
	advances := v.Run.Status == tracking.Working && v.Run.Wish == tracking.Go
	return advances && slices.Contains(v.CurrentWave().Next, v.Self)
}

// byFitness keeps the order, because a fleet has no replicas.
func (*fleetRules) byFitness(due []string) []string { return due }

// toleratesFailure covers even a member that might still restart, or has lost its new binary after acceptance.
func (*fleetRules) toleratesFailure(string, string) bool { return true }

func (f *fleetRules) toleratesLateFailure() bool {
	return f.view().CurrentWave().Number > 1 && f.view().belowMaxFailures()
}

// listsAreFull bounds the lists, because any number of members may come and go.
func (f *fleetRules) listsAreFull() bool {
	return len(f.Run.Joined)+len(f.Run.Left) >= MaxListed
}
