package decide

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// Patience is how long a fleet waits for a member that sends heartbeats and does not get on: with
// the archive, with its checks, or with a turn in which it has changed nothing.
const Patience = 30 * time.Second

// sharedStoreTimeout is how long staging waits for the fleet's store if only one member has the archive. Without that copy,
// the loss of that member leaves others unable to catch up. The limit keeps a broken store from blocking a fix.
const sharedStoreTimeout = 2 * time.Minute

// serves reports whether a member of a fleet can be relied on to serve clients. It needs the reports.
func (v View) serves(m cluster.Member) bool {
	id := string(m.ID)
	r := v.Reports[id]
	if id == v.Run.Wave.Lost && v.Run.Wave.Of == v.Run.ID && v.Run.Status == tracking.Working &&
		v.runningVersion(id) != v.Run.Archive.Version {
		return false // its heartbeats may return before the report of its new process
	}
	return v.isHealthy(m) && r.Boot != "" && !r.Presence.Unready && !v.tooOld(v.runningVersion(id)) &&
		!v.OnTrial(id) && !slices.Contains(v.Run.Fleet.CatchingUp, id)
}

// fleetSkipTimeout is Patience with the time that a member of a large fleet takes to hear of anything.
func (v View) fleetSkipTimeout() time.Duration {
	return max(Patience, time.Duration(len(v.Members))*10*time.Millisecond)
}

// skipReason says why a member of a fleet gets no turn now; "" if it may get one.
func (v View) skipReason(m cluster.Member) string {
	id := string(m.ID)
	r, c := v.Reports[id], v.checkResult(id)
	switch {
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
		return "is not ready" // only one that has just joined is waited for, since it may be warming up
	case c != nil || v.Local.Waits[id] < v.fleetSkipTimeout() || v.awaitsRollbackFetch(id) || v.awaitsDownload(id):
		return ""
	case v.unready(id):
		return "is not ready"
	case v.FetchesByWave() && !v.Holds(r):
		return "could not fetch the release"
	}
	return "did not finish its checks in time"
}

// lacksTarget reports whether a member has found that it can neither keep nor get the target of the rollback.
func (v View) lacksTarget(id string) bool {
	c := v.checkResult(id)
	return c != nil && LacksTarget(c.Reason)
}

// checkReady is the ID of the check that asks the application whether it is ready.
const checkReady = "server-ready"

// unready reports whether a member of a fleet has to get ready before it takes part in the run. One
// that is too old for the data never would.
func (v View) unready(id string) bool {
	return v.Reports[id].Presence.Unready && !v.Local.Waived && !v.tooOld(v.runningVersion(id))
}

// grantInFleet is grant where nobody is indispensable. The members of the plan get a moment to check
// themselves before the first turn, and all others before that of the leader.
func (v View) grantInFleet() Step {
	var last *cluster.Member
	done, all, engaged, awaited := 0, v.Participants(), v.inTurnOrFailed(), false
	due, skipped := make([]string, 0, len(all)), []string(nil)
	for i, m := range all {
		switch id, c := string(m.ID), v.checkResult(string(m.ID)); {
		case engaged[id]:
		case v.reachedTarget(id):
			done++
		case v.skipReason(m) != "":
			skipped = append(skipped, id)
		case c == nil && v.FetchesByWave():
			awaited = true
		case c == nil && noTurnGranted(v.Run) && v.Local.Led < v.fleetSkipTimeout() && !slices.Contains(v.Run.Joined, id):
			return Step{Wait: v.fleetSkipTimeout() - max(v.Local.Waits[id], v.Local.Led)}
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
	// A leader that does not serve need not wait: it may be what keeps the others from their turns.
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
			Gate: "A", Reason: reasons.ServerNotReady, Member: v.Self, Message: "no member can be upgraded: " + v.describeSkipped(),
			Do: "fix the cause; the upgrade then continues automatically",
		})
	case len(due) == 0:
		return v.finish(done)
	}
	return v.grantFetched(due, done, len(all))
}

// reachedTarget reports whether a member is done with the run, and has the version that it is about.
func (v View) reachedTarget(id string) bool {
	return v.Finished(id) && v.rollbackMismatch(id, v.Reports[id]) == ""
}

// endStuckFleetTurn ends a turn that is not going to be completed; the step is zero for any other. A member that has no
// permission to restart is skipped. One that vanishes after that has failed, unless a rollback continues without it.
func (v View) endStuckFleetTurn(t tracking.Turn) Step {
	_, member := v.MemberOf(t.Member)
	stands := v.Local.Stands[t.Member]
	switch t.State {
	case tracking.Restarting, tracking.Rejoining:
		if v.Run.Wish == tracking.Cancel && v.Replaceable() {
			return writeRun(v.Abandon(v.Run.CancelledBy, "no member is serving"))
		}
		if left, ok := v.lostMemberTimeLeft(t); ok && left == 0 {
			return v.endLostTurn(t)
		}
		if !member && stands >= t.Confirm { // it would have put the previous program back by now
			return v.handleFailedTurn(t, reasons.Vanished,
				fmt.Sprintf("%s stopped sending heartbeats after its restart into %s, and was evicted; the release may have crashed it", t.Member, v.Brought()))
		}
	case tracking.Accepted:
		if !member || v.unreachableInTurn(t) || stands >= Patience {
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
		case stands < Patience, t.State == tracking.Granted && stands < v.fleetSkipTimeout():
		case v.unready(t.Member):
			return v.dropTurn(t.Member, "member.revoked", "skipped: it is not ready")
		case v.restartRefused(t) && !v.alreadyOutOfService(t.Member) && slices.ContainsFunc(v.Participants(), v.downUntilItsTurn):
			return v.dropTurn(t.Member, "member.revoked", "turn revoked: a member that is not serving goes first")
		case len(v.Run.Stalled) >= maxListed: // it fails when its time is up
		case t.State == tracking.Granted, stands >= t.Budget/2 && v.waitOf(t.Member) == nil:
			return v.revokeStalledTurn(t, fmt.Sprintf("it has been %s for %s", describeState(t.State), formatDuration(stands)))
		}
	}
	return Step{}
}

// downUntilItsTurn reports whether m is out of service, and due for a turn that may end that.
func (v View) downUntilItsTurn(m cluster.Member) bool {
	id := string(m.ID)
	c := v.checkResult(id)
	return v.alreadyOutOfService(id) && c != nil && c.Text == "" && v.skipReason(m) == "" && !v.reachedTarget(id) &&
		v.Run.Turn(id) == nil && v.failure(id) == nil
}

// revokeStalledTurn takes the turn t back. Its member gets no other in this run.
func (v View) revokeStalledTurn(t tracking.Turn, why string) Step {
	s := v.dropTurn(t.Member, "member.revoked", "skipped: "+why)
	s.Run.Stalled = append(slices.Clone(s.Run.Stalled), t.Member)
	return s
}

// Goodbye is what a member of a fleet writes before it leaves; the step is zero if there is nothing.
// It gives up its turn, unless its new program has long been unhealthy: a platform replaces such servers
// politely, and would otherwise let a bad release go through the whole fleet.
func (v View) Goodbye() Step {
	t, e := v.Run.Turn(v.Self), v.Reports[v.Self].Rejoin
	switch {
	case t == nil && slices.Contains(v.Run.Fleet.CatchingUp, v.Self):
		return writeRun(v.withoutSlot(v.Self))
	case t == nil || t.State == tracking.TurnFailed || v.Run.Status != tracking.Working:
		return Step{}
	case v.reportOwnFailure(*t).Do != ActNothing: // nobody else could tell that it has failed
		return v.reportOwnFailure(*t)
	case t.State == tracking.Rejoining && v.hasRejoinReport(*t) && e.Trouble != "" && v.Local.Stands[v.Self] >= Patience:
		return v.FailTurn(*t, reasons.Vanished, fmt.Sprintf("was stopped while running %s, which %s", v.Local.Version, e.Trouble))
	}
	return v.dropTurn(v.Self, "member.discarded", fmt.Sprintf("leaves the fleet; it was %s", describeState(t.State)))
}

// stagedInFleet reports whether the archive has spread far enough: to all members that answer, or to half
// of them if no further one has got it for a while. The others go on fetching it.
func (v View) stagedInFleet() bool {
	answering, holding := v.countHolders()
	return holding > 0 && (holding == answering || 2*holding >= answering && v.Local.Waits[""] >= Patience)
}

// countHolders counts the members that answer and may get the release, and those of them that hold it.
func (v View) countHolders() (answering, holding int) {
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

// describeSkipped names the members that the run has passed over, and why.
func (v View) describeSkipped() string {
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
func memberIDsWhere(members []cluster.Member, ok func(id string) bool) (ids []string) {
	for _, m := range members {
		if ok(string(m.ID)) {
			ids = append(ids, string(m.ID))
		}
	}
	return ids
}

// Duplicates returns the IDs that several running servers of a fleet share.
func (v View) Duplicates() (ids []string) {
	for _, m := range v.Members {
		if m.Healthy && v.Reports[string(m.ID)].Presence.Duplicate {
			ids = append(ids, string(m.ID))
		}
	}
	return ids
}
