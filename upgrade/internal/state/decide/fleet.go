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
//   - A finished run sets the target version, which late members install on their own: see fleet_catchup.go.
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
func (v *View) serves(m cluster.Member) bool {
	id := string(m.ID)
	r := v.Reports[id]
	if id == v.Holder() {
		return false
	}
	if id == v.Run.Wave.Lost && v.Run.Wave.Of == v.Run.ID && v.Run.Status == tracking.Working &&
		v.runningVersion(id) != v.Run.Archive.Version {
		return false // its heartbeats may return before the report of its new process
	}
	return v.isHealthy(m) && r.Boot != "" && !r.Presence.Unready && !v.tooOld(v.runningVersion(id)) &&
		!v.OnTrial(id) && !slices.Contains(v.Run.Fleet.CatchingUp, id)
}

// fleetSkipTimeout returns how long to wait for a fleet member that makes no progress. That is SkipTimeout, or more in
// a large fleet, where members learn of changes later.
func (v *View) fleetSkipTimeout() time.Duration {
	return max(SkipTimeout, time.Duration(len(v.Members))*10*time.Millisecond)
}

// skipReason returns why the run skips the fleet member m for now, or "" if m may get a turn.
func (v *View) skipReason(m cluster.Member) string {
	id := string(m.ID)
	r, c := v.Reports[id], v.checkResult(id)
	switch {
	case id == v.Holder():
		return "is drained"
	case !v.isHealthy(m):
		return "does not answer"
	case r.Presence.Hung:
		return "hangs"
	case slices.Contains(v.Run.Stalled, id):
		return "made no progress in its turn"
	case v.rollbackMismatch(id, r) != "", v.lacksTarget(id):
		return "does not keep " + v.Run.Archive.Version
	case v.isStranded(id):
		return "is stranded on " + v.runningVersion(id)
	case v.unready(id) && (c != nil || !slices.Contains(v.Run.Joined, id)), c != nil && c.Check == checkReady:
		return "is not ready" // the run waits only for a member that has just joined, since it may be warming up
	case c != nil || v.Local.WaitedFor[id] < v.fleetSkipTimeout() || v.awaitsRollbackFetch(id) || v.awaitsDownload(id):
		return ""
	case v.unready(id):
		return "is not ready"
	case v.FetchesByWave() && !v.Holds(r):
		return "could not fetch the release"
	}
	return "did not finish its checks in time"
}

// lacksTarget reports whether a member's checks found that it neither has the rollback target nor can fetch it.
func (v *View) lacksTarget(id string) bool {
	c := v.checkResult(id)
	return c != nil && LacksTarget(c.Reason)
}

// checkReady is the ID of the check that asks the application whether it is ready.
const checkReady = "server-ready"

// unready reports whether a fleet member must become ready before it takes part in the run. A member that is too old
// for the shared data is exempt, because it never would.
func (v *View) unready(id string) bool {
	return v.Reports[id].Presence.Unready && !v.Local.ReadinessWaived && !v.tooOld(v.runningVersion(id))
}

// grantInFleet grants the next turns in a fleet, skipping members that cannot take one, or ends the run. It waits a
// limited time for the checks of the planned members before the first turn, and for those of all others before the
// leader's turn.
func (v *View) grantInFleet() Step {
	var last *cluster.Member
	done := 0
	all := v.Participants()
	engaged := v.inTurnOrFailed()
	awaited := false
	due := make([]string, 0, len(all))
	skipped := []string(nil)
	for i, m := range all {
		switch id, c := string(m.ID), v.checkResult(string(m.ID)); {
		case engaged[id]:
		case v.reachedTarget(id):
			done++
		case v.skipReason(m) != "":
			skipped = append(skipped, id)
		case c == nil && v.FetchesByWave():
			awaited = true
		case c == nil && noTurnGranted(&v.Run) && v.Local.CoordinatedFor < v.fleetSkipTimeout() && !slices.Contains(v.Run.Joined, id):
			return Step{Wait: v.fleetSkipTimeout() - max(v.Local.WaitedFor[id], v.Local.CoordinatedFor)}
		case c == nil:
			awaited = true
		case c.Text != "":
			return v.checkFailed(id, *c, v.countUpgraded(all))
		case m.Leader:
			last = &all[i]
		default:
			due = append(due, id)
		}
	}
	if w := v.holdForSkipped(skipped); w != nil {
		return v.waitForAdmission(w)
	}
	// A leader that does not serve need not go last, because its outage may be blocking the other turns.
	if last != nil && (len(due) == 0 && !awaited || len(due) > 0 && !v.serves(*last)) {
		due = append(due, string(last.ID))
	}
	switch {
	case len(due) == 0 && awaited:
		return Step{Wait: time.Second}
	case len(due) == 0 && done == 0 && len(engaged) == 0:
		if !slices.ContainsFunc(v.healthyIDs(), func(id string) bool { return !v.lacksTarget(id) }) {
			return v.failNotReady(v.Self, reasons.NoPrevious, v.checkResult(v.Self).Text, 0)
		}
		return v.waitForAdmission(&tracking.Waiting{
			Gate: GateAdmission, Reason: reasons.ServerNotReady, Member: v.Self, Message: "no member can be upgraded: " + v.describeSkipped(),
			Do: "fix the cause; the upgrade then continues automatically",
		})
	case len(due) == 0:
		return v.finish(done)
	}
	return v.grantFetched(due, done, len(all))
}

// reachedTarget reports whether a member is done with the run, and runs the run's target version.
func (v *View) reachedTarget(id string) bool {
	return v.Finished(id) && v.rollbackMismatch(id, v.Reports[id]) == ""
}

// endStuckFleetTurn ends the turn t of a fleet member if it will not complete, and otherwise returns the zero Step. A
// member without a permission to restart is skipped. One that vanishes after the permission has failed, unless a
// rollback continues without it.
func (v View) endStuckFleetTurn(t tracking.Turn) Step {
	_, member := v.MemberOf(t.Member)
	stands := v.Local.InStateFor[t.Member]
	switch t.State {
	case tracking.Restarting, tracking.Rejoining:
		if v.Run.Wish == tracking.Cancel && v.Replaceable() {
			return writeRun(v.Abandon(v.Run.CancelledBy, "no member is serving"))
		}
		if left, ok := v.lostMemberTimeLeft(t); ok && left == 0 {
			return v.endLostTurn(t)
		}
		if !member && stands >= t.Confirm { // a live member would have rolled back by now
			return v.handleFailedTurn(t, reasons.Vanished,
				fmt.Sprintf("%s stopped sending heartbeats after its restart into %s, and was evicted; the release may have crashed it", t.Member, v.RunVersion()))
		}
	case tracking.Accepted:
		if !member || v.unreachableInTurn(t) || stands >= SkipTimeout {
			return v.dropTurn(t.Member, "member.abandoned", "was accepted, then stopped reporting; no longer waited for")
		}
	case tracking.Granted, tracking.Claimed, tracking.Prepared:
		switch {
		case !member || v.unreachableInTurn(t):
			return v.dropTurn(t.Member, "member.revoked", "skipped: it does not answer")
		case v.Reports[t.Member].Presence.Hung && len(v.Run.Stalled) < maxListed:
			return v.revokeStalledTurn(t, "it hangs")
		case v.Run.Fleet.Halted != "":
			return v.dropTurn(t.Member, "member.revoked", "turn revoked: the fleet is halted")
		case stands < SkipTimeout, t.State == tracking.Granted && stands < v.fleetSkipTimeout():
		case v.unready(t.Member):
			return v.dropTurn(t.Member, "member.revoked", "skipped: it is not ready")
		case v.restartRefused(t) && !v.alreadyOutOfService(t.Member) && slices.ContainsFunc(v.Participants(), v.downUntilItsTurn):
			return v.dropTurn(t.Member, "member.revoked", "turn revoked: a member that is not serving goes first")
		case len(v.Run.Stalled) >= maxListed: // the list is full, so let the turn time out
		case t.State == tracking.Granted, stands >= t.Budget/2 && v.waitOf(t.Member) == nil:
			return v.revokeStalledTurn(t, fmt.Sprintf("it has been %s for %s", describeState(t.State), formatDuration(stands)))
		}
	}
	return Step{}
}

// downUntilItsTurn reports whether m is out of service, and awaits a turn that may restore its service. Such a member
// goes ahead of one whose restart the availability limits block.
func (v *View) downUntilItsTurn(m cluster.Member) bool {
	id := string(m.ID)
	c := v.checkResult(id)
	return v.alreadyOutOfService(id) && c != nil && c.Text == "" && v.skipReason(m) == "" && !v.reachedTarget(id) &&
		v.Run.Turn(id) == nil && v.failure(id) == nil
}

// revokeStalledTurn revokes the turn t, and bars its member from further turns in this run.
func (v *View) revokeStalledTurn(t tracking.Turn, why string) Step {
	s := v.dropTurn(t.Member, "member.revoked", "skipped: "+why)
	s.Run.Stalled = append(slices.Clone(s.Run.Stalled), t.Member)
	return s
}

// LeaveFleet returns the write with which the local member releases its turn or catch-up slot before it leaves the
// fleet, or the zero Step if it has neither.
//
// If the new binary has been unhealthy for a while, the turn fails instead. Platforms shut such servers down gracefully
// and replace them, which would otherwise let a bad release spread through the fleet.
func (v View) LeaveFleet() Step {
	t := v.Run.Turn(v.Self)
	e := v.Reports[v.Self].Rejoin
	switch {
	case t == nil && slices.Contains(v.Run.Fleet.CatchingUp, v.Self):
		return writeRun(v.withoutSlot(v.Self))
	case t == nil || t.State == tracking.TurnFailed || v.Run.Status != tracking.Working:
		return Step{}
	case v.reportOwnFailure(*t).Do != ActNothing: // only this member knows of the failure
		return v.reportOwnFailure(*t)
	case t.State == tracking.Rejoining && v.hasRejoinReport(*t) && e.Trouble != "" && v.Local.InStateFor[v.Self] >= SkipTimeout:
		return v.FailTurn(*t, reasons.Vanished, fmt.Sprintf("was stopped while running %s, which %s", v.Local.Version, e.Trouble))
	}
	return v.dropTurn(v.Self, "member.discarded", fmt.Sprintf("leaves the fleet; it was %s", describeState(t.State)))
}

// stagedInFleet reports whether enough fleet members have the archive: all healthy ones, or half of them if no other
// has obtained it for a while. The rest keep fetching it.
func (v *View) stagedInFleet() bool {
	answering, holding := v.countHolders()
	return holding > 0 && (holding == answering || 2*holding >= answering && v.Local.WaitedFor[""] >= SkipTimeout)
}

// countHolders returns the number of healthy members that are able to obtain the release, and how many of them have it.
// A fleet uses the counts to decide when the release has been distributed widely enough.
func (v *View) countHolders() (answering, holding int) {
	for _, id := range v.healthyIDs() {
		if v.Reports[id].Presence.Hung || v.cannotHold(id) != nil {
			continue
		}
		if answering++; v.Holds(v.Reports[id]) {
			holding++
		}
	}
	return answering, holding
}

// describeSkipped lists the members that the run has skipped, with the reasons.
func (v *View) describeSkipped() string {
	var all []string
	for _, m := range v.Participants() {
		if id := string(m.ID); !v.reachedTarget(id) && v.failure(id) == nil {
			all = append(all, id+" "+v.skipReason(m))
		}
	}
	for _, id := range v.Run.Left {
		if _, back := v.MemberOf(id); !back {
			all = append(all, id+" has left")
		}
	}
	return list(all, ", ")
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
