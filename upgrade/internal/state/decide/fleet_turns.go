package decide

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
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

// SkipTimeout is how long a fleet waits for a member that sends heartbeats but makes no progress with the archive, its
// checks, or a turn in which it has changed nothing yet.
const SkipTimeout = 30 * time.Second

// sharedStoreTimeout is how long staging waits for the fleet's store if only one member has the archive. Without that
// copy, the loss of that member leaves others unable to catch up. The limit keeps a broken store from blocking a fix.
const sharedStoreTimeout = 2 * time.Minute

// serves reports whether a fleet member can be relied on to serve clients: it sends heartbeats, is ready, can read the
// shared data, and is neither drained, on trial nor catching up. It needs the reports.
func (v *View) serves(member cluster.Member) bool {
	id := string(member.ID)
	if id == v.Holder() || !v.isHealthy(member) {
		return false
	}

	// The heartbeats of a member that vanished in its turn may return before the report of its new process.
	lostInThisRun := id == v.Run.Wave.Lost && v.Run.Wave.Of == v.Run.ID && v.Run.Status == tracking.Working
	if lostInThisRun && v.runningVersion(id) != v.Run.Archive.Version {
		return false
	}

	report := v.Reports[id]
	if report.Boot == "" || report.Presence.Unready {
		return false
	}
	if v.tooOld(v.runningVersion(id)) {
		return false
	}
	return !v.OnTrial(id) && !slices.Contains(v.Run.Fleet.CatchingUp, id)
}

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
	case v.rollbackMismatch(id, report) != "", v.lacksTarget(id):
		return "does not keep " + v.Run.Archive.Version
	case v.isStranded(id):
		return "is stranded on " + v.runningVersion(id)
	}

	// A member that has run its checks needs only to be ready. Any other failed check counts toward MaxFailures.
	if checked := v.checkResult(id); checked != nil {
		if v.unready(id) || checked.Check == checkReady {
			return "is not ready"
		}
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

// lacksTarget reports whether a member's checks found that it neither has the rollback target nor can fetch it.
func (v *View) lacksTarget(id string) bool {
	checked := v.checkResult(id)
	return checked != nil && LacksTarget(checked.Reason)
}

// checkReady is the ID of the check that asks the application whether it is ready.
const checkReady = "server-ready"

// unready reports whether a fleet member must become ready before it takes part in the run. A member that is too old
// for the shared data is exempt, because it never would.
func (v *View) unready(id string) bool {
	return v.Reports[id].Presence.Unready && !v.Local.ReadinessWaived && !v.tooOld(v.runningVersion(id))
}

// grantInFleet grants the next turns in a fleet, skipping members that cannot take one, or ends the run.
func (v *View) grantInFleet() Step {
	participants := v.Participants()
	engaged := v.inTurnOrFailed()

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
		checked := v.checkResult(id)
		switch {
		case engaged[id]:
			continue
		case v.reachedTarget(id):
			done++
		case v.skipReason(member) != "":
			skipped = append(skipped, id)
		case checked == nil && v.delaysFirstTurn(id):
			waited := max(v.Local.WaitedFor[id], v.Local.CoordinatedFor)
			return Step{Wait: v.fleetSkipTimeout() - waited}
		case checked == nil:
			unchecked++
		case checked.Text != "": // Text describes a failed check
			return v.checkFailed(id, *checked, v.countUpgraded(participants))
		case member.Leader:
			dueLeader = &participants[i]
		default:
			due = append(due, id)
		}
	}

	if wait := v.holdForSkipped(skipped); wait != nil {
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
		return v.grantFetched(due, done, len(participants))
	case unchecked > 0:
		return Step{Wait: time.Second}
	case done == 0 && len(engaged) == 0: // no member is upgraded, has a turn or has failed, so all were skipped
		return v.handleAllSkipped()
	}
	return v.finish(done)
}

// delaysFirstTurn reports whether a fleet's first turn still waits for the checks of member id. It waits a limited time
// for the planned members, unless they fetch the release only shortly before their turns.
func (v *View) delaysFirstTurn(id string) bool {
	if v.FetchesByWave() || !noTurnGranted(&v.Run) {
		return false
	}
	return v.Local.CoordinatedFor < v.fleetSkipTimeout() && !slices.Contains(v.Run.Joined, id)
}

// handleAllSkipped returns the coordinator's step when a run has skipped every member of a fleet. It waits for one to
// recover, unless none can get the rollback target.
func (v *View) handleAllSkipped() Step {
	mayGetTarget := func(id string) bool { return !v.lacksTarget(id) }
	if !slices.ContainsFunc(v.healthyIDs(), mayGetTarget) {
		return v.failNotReady(v.Self, reasons.NoPrevious, v.checkResult(v.Self).Text, 0)
	}

	return v.waitForAdmission(&tracking.Waiting{
		Gate:    GateAdmission,
		Reason:  reasons.ServerNotReady,
		Member:  v.Self,
		Message: "no member can be upgraded: " + v.describeSkipped(),
		Do:      "fix the cause; the upgrade then continues automatically",
	})
}

// reachedTarget reports whether a member is done with the run, and runs the run's target version.
func (v *View) reachedTarget(id string) bool {
	return v.Finished(id) && v.rollbackMismatch(id, v.Reports[id]) == ""
}

// endStuckFleetTurn ends the turn of a fleet member if it will not complete, and otherwise returns the zero Step.
func (v View) endStuckFleetTurn(turn tracking.Turn) Step {
	switch turn.State {
	case tracking.Granted, tracking.Claimed, tracking.Prepared:
		return v.skipStuckMember(turn)
	case tracking.Restarting, tracking.Rejoining:
		return v.endStuckRestart(turn)
	case tracking.Accepted:
		_, listed := v.MemberOf(turn.Member)
		overdue := v.Local.InStateFor[turn.Member] >= SkipTimeout
		if !listed || overdue || v.unreachableInTurn(turn) {
			return v.dropTurn(turn.Member, "member.abandoned",
				"was accepted, then stopped reporting; no longer waited for")
		}
	}
	return Step{}
}

// skipStuckMember returns the step that revokes turn if it will not complete, and otherwise the zero Step. turn belongs
// to a fleet member that has no permission to restart yet.
func (v *View) skipStuckMember(turn tracking.Turn) Step {
	id := turn.Member
	_, listed := v.MemberOf(id)
	switch {
	case !listed || v.unreachableInTurn(turn):
		return v.dropTurn(id, "member.revoked", "skipped: it does not answer")
	case v.Reports[id].Presence.Hung && v.mayRevokeStalled():
		return v.revokeStalledTurn(turn, "it hangs")
	case v.Run.Fleet.Halted != "":
		return v.dropTurn(id, "member.revoked", "turn revoked: the fleet is halted")
	}

	// The remaining reasons apply only after a while. In a large fleet, a member learns of its grant later.
	patience := SkipTimeout
	if turn.State == tracking.Granted {
		patience = v.fleetSkipTimeout()
	}
	if v.Local.InStateFor[id] < patience {
		return Step{}
	}
	return v.skipSlowMember(turn)
}

// skipSlowMember returns the step that revokes turn, which has stayed in one state for a while, or the zero Step if it
// may go on until it times out.
func (v *View) skipSlowMember(turn tracking.Turn) Step {
	id := turn.Member
	if v.unready(id) {
		return v.dropTurn(id, "member.revoked", "skipped: it is not ready")
	}

	// If the availability limits refuse the restart of this serving member, it makes way for a member that is out of
	// service until its own turn. That turn may restore its service.
	blockedByLimits := v.restartRefused(turn) && !v.alreadyOutOfService(id)
	if blockedByLimits && slices.ContainsFunc(v.Participants(), v.downUntilItsTurn) {
		return v.dropTurn(id, "member.revoked", "turn revoked: a member that is not serving goes first")
	}

	// The turn has stalled if its member has not claimed it, or has used up half its time without a wait reason.
	inStateFor := v.Local.InStateFor[id]
	slowWithoutReason := inStateFor >= turn.Budget/2 && v.waitOf(id) == nil
	stalled := turn.State == tracking.Granted || slowWithoutReason
	if stalled && v.mayRevokeStalled() {
		why := fmt.Sprintf("it has been %s for %s", describeState(turn.State), formatDuration(inStateFor))
		return v.revokeStalledTurn(turn, why)
	}
	return Step{}
}

// mayRevokeStalled reports whether Run.Stalled has room for the member of another stalled turn. If not, such a turn is
// left to time out.
func (v *View) mayRevokeStalled() bool { return len(v.Run.Stalled) < maxListed }

// endStuckRestart ends a fleet member's turn that has its permission to restart, if it will not complete. Otherwise it
// returns the zero Step.
func (v *View) endStuckRestart(turn tracking.Turn) Step {
	if v.Run.Wish == tracking.Cancel && v.Replaceable() {
		return writeRun(v.Abandon(v.Run.CancelledBy, "no member is serving"))
	}

	// A rollback may continue without a member that has vanished.
	if left, lost := v.lostMemberTimeLeft(turn); lost && left == 0 {
		return v.endLostTurn(turn)
	}

	// Otherwise such a member has failed once it is evicted, and a live one would have rolled back.
	_, listed := v.MemberOf(turn.Member)
	trialTimedOut := v.Local.InStateFor[turn.Member] >= turn.Confirm
	if !listed && trialTimedOut {
		text := fmt.Sprintf("%s stopped sending heartbeats after its restart into %s, and was evicted; "+
			"the release may have crashed it", turn.Member, v.RunVersion())
		return v.handleFailedTurn(turn, reasons.Vanished, text)
	}
	return Step{}
}

// downUntilItsTurn reports whether member is out of service, and awaits a turn that may restore its service. Such a
// member goes ahead of one whose restart the availability limits block.
func (v *View) downUntilItsTurn(member cluster.Member) bool {
	id := string(member.ID)
	if !v.alreadyOutOfService(id) {
		return false
	}

	checked := v.checkResult(id)
	passedChecks := checked != nil && checked.Text == ""
	if !passedChecks || v.skipReason(member) != "" {
		return false
	}

	hasHadTurn := v.reachedTarget(id) || v.Run.Turn(id) != nil || v.failure(id) != nil
	return !hasHadTurn
}

// revokeStalledTurn revokes the turn t, and bars its member from further turns in this run.
func (v *View) revokeStalledTurn(t tracking.Turn, why string) Step {
	step := v.dropTurn(t.Member, "member.revoked", "skipped: "+why)
	step.Run.Stalled = append(slices.Clone(step.Run.Stalled), t.Member)
	return step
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
		return Step{}
	}

	// Do not take away a failure that only this member knows of.
	if step := v.reportOwnFailure(*turn); step.Do != ActNothing {
		return step
	}

	// If the new binary has been unhealthy for a while, the turn fails instead. Platforms shut such servers down
	// gracefully and replace them, which would otherwise let a bad release spread through the fleet.
	if turn.State == tracking.Rejoining && v.hasRejoinReport(*turn) {
		trouble := v.Reports[v.Self].Rejoin.Trouble
		if trouble != "" && v.Local.InStateFor[v.Self] >= SkipTimeout {
			text := fmt.Sprintf("was stopped while running %s, which %s", v.Local.Version, trouble)
			return v.FailTurn(*turn, reasons.Vanished, text)
		}
	}
	return v.dropTurn(v.Self, "member.discarded", "leaves the fleet; it was "+describeState(turn.State))
}

// stagedInFleet reports whether enough fleet members have the archive. The rest keep fetching it.
func (v *View) stagedInFleet() bool {
	answering, holding := v.countHolders()
	if holding == 0 {
		return false
	}
	if holding == answering {
		return true
	}

	// Half of them are enough if no other has obtained it for a while.
	return 2*holding >= answering && v.Local.WaitedFor[""] >= SkipTimeout
}

// countHolders returns the number of healthy members that are able to obtain the release, and how many of them have it.
// A fleet uses the counts to decide when the release has been distributed widely enough.
func (v *View) countHolders() (answering, holding int) {
	for _, id := range v.healthyIDs() {
		if v.Reports[id].Presence.Hung || v.cannotHold(id) != nil {
			continue
		}

		answering++
		if v.Holds(v.Reports[id]) {
			holding++
		}
	}
	return answering, holding
}

// describeSkipped lists the members that the run has skipped, with the reasons.
func (v *View) describeSkipped() string {
	var clauses []string
	for _, member := range v.Participants() {
		id := string(member.ID)
		if !v.reachedTarget(id) && v.failure(id) == nil {
			clauses = append(clauses, id+" "+v.skipReason(member))
		}
	}

	for _, id := range v.Run.Left {
		if _, returned := v.MemberOf(id); !returned {
			clauses = append(clauses, id+" has left")
		}
	}
	return list(clauses, ", ")
}

// memberIDsWhere returns the IDs of the members for which ok reports true.
//
//go:noinline
func memberIDsWhere(members []cluster.Member, ok func(id string) bool) (ids []string) {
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
