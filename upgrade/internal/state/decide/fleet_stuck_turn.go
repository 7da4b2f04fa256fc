package decide

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// endStuckTurn ends the turn of a fleet member if it will not complete, and otherwise returns the zero Step.
func (f *fleetRules) endStuckTurn(turn tracking.Turn) Step {
	v := f.view()

	switch turn.State {
	case tracking.Granted, tracking.Claimed, tracking.Prepared:
		return f.skipStuckMember(turn)
	case tracking.Restarting, tracking.Rejoining:
		return f.endStuckRestart(turn)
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
func (f *fleetRules) skipStuckMember(turn tracking.Turn) Step {
	v := f.view()

	id := turn.Member
	_, listed := v.MemberOf(id)
	switch {
	case !listed || v.unreachableInTurn(turn):
		return v.dropTurn(id, "member.revoked", "skipped: it does not answer")
	case v.Reports[id].Presence.Hung && f.mayRevokeStalled():
		return f.revokeStalledTurn(turn, "it hangs")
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
	return f.skipSlowMember(turn)
}

// skipSlowMember returns the step that revokes turn, which has stayed in one state for a while, or the zero Step if it
// may go on until it times out.
func (f *fleetRules) skipSlowMember(turn tracking.Turn) Step {
	v := f.view()

	id := turn.Member
	if v.unready(id) {
		return v.dropTurn(id, "member.revoked", "skipped: it is not ready")
	}

	if f.makesWayForDownMember(turn) {
		return v.dropTurn(id, "member.revoked", "turn revoked: a member that is not serving goes first")
	}
	if f.slowTurnHasStalled(turn) && f.mayRevokeStalled() {
		why := fmt.Sprintf("it has been %s for %s", describeState(turn.State), FormatDuration(v.Local.InStateFor[id]))
		return f.revokeStalledTurn(turn, why)
	}
	return Step{}
}

// makesWayForDownMember reports whether turn should be revoked in favor of a member that stays out of service until it
// is upgraded. While that member is down, the availability limits may keep refusing the restart of a serving one.
func (f *fleetRules) makesWayForDownMember(turn tracking.Turn) bool {
	v := f.view()

	blockedByLimits := v.restartRefused(turn) && !v.alreadyOutOfService(turn.Member)
	return blockedByLimits && slices.ContainsFunc(v.Participants(), f.downUntilItsTurn)
}

// slowTurnHasStalled reports whether turn, which has stayed in one state for a while, counts as stalled: its member has
// not claimed it, or has used up half its time without a wait reason.
func (f *fleetRules) slowTurnHasStalled(turn tracking.Turn) bool {
	halfTimeUsed := f.Local.InStateFor[turn.Member] >= turn.Budget/2
	slowWithoutReason := halfTimeUsed && f.view().WaitOf(turn.Member) == nil
	return turn.State == tracking.Granted || slowWithoutReason
}

// mayRevokeStalled reports whether Run.Stalled has room for the member of another stalled turn. If not, such a turn is
// left to time out.
func (f *fleetRules) mayRevokeStalled() bool { return len(f.Run.Stalled) < MaxListed }

// endStuckRestart ends a fleet member's turn that has its permission to restart, if it will not complete. Otherwise it
// returns the zero Step.
func (f *fleetRules) endStuckRestart(turn tracking.Turn) Step {
	v := f.view()

	if v.Run.Wish == tracking.Cancel && v.Replaceable() {
		return writeRun(v.Abandon(v.Run.CancelledBy, "no member is serving"))
	}

	// A rollback may continue without a member that has vanished.
	if left, lost := v.Rules().LostMemberTimeLeft(turn); lost && left == 0 {
		return f.endLostTurn(turn)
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

// revokeStalledTurn revokes the turn t, and bars its member from further turns in this run.
func (f *fleetRules) revokeStalledTurn(t tracking.Turn, why string) Step {
	step := f.view().dropTurn(t.Member, "member.revoked", "skipped: "+why)
	step.Run.Stalled = append(slices.Clone(step.Run.Stalled), t.Member)
	return step
}

// LostMemberTimeLeft returns how much longer a fleet's rollback waits for the member of turn, which has missed its
// heartbeats since its restart. ok is false for any other turn.
func (f *fleetRules) LostMemberTimeLeft(turn tracking.Turn) (left time.Duration, ok bool) {
	v := f.view()

	rollsBack := v.Run.Kind == tracking.KindRollback || v.Run.GoesBack()
	if !rollsBack {
		return 0, false
	}

	id := turn.Member
	lost := IsRestarting(turn) && !v.Healthy(id) && !v.mayStillRestart(turn)
	excluded := turn.Budget == 0 // by an operator
	if !lost || excluded {
		return 0, false
	}

	return max(f.timeLeftToReturn(turn), 0), true
}

// timeLeftToReturn returns how much longer the member of turn may stay absent after its restart, which is negative if
// it is overdue. It may take as long as a start, but not beyond the turn's timeout.
func (f *fleetRules) timeLeftToReturn(turn tracking.Turn) time.Duration {
	v := f.view()

	id := turn.Member
	timeToBecomeHealthy := turn.Confirm

	startLimit := max(timeToBecomeHealthy, SkipTimeout)
	left := min(startLimit-f.estimatedAbsence(id), v.TurnEnds(turn).Sub(v.Now))

	if _, listed := v.MemberOf(id); !listed { // the member was evicted
		left = min(left, timeToBecomeHealthy-v.Local.InStateFor[id])
	}
	return left
}

// estimatedAbsence returns how long member id has missed its heartbeats. Only the leader times that. Other members
// estimate it for the status, from the age of the wait reason.
func (f *fleetRules) estimatedAbsence(id string) time.Duration {
	v := f.view()

	absentFor := v.Local.AbsentFor[id]
	if wait := v.WaitOf(id); wait != nil && !v.Leads() {
		return max(absentFor, v.Now.Sub(wait.Since))
	}
	return absentFor
}

// endLostTurn ends the turn of a member that vanished after its restart and is holding up a rollback. That may be a
// rollback run, or an upgrade that goes back.
func (f *fleetRules) endLostTurn(turn tracking.Turn) Step {
	v := f.view()

	wave := v.CurrentWave()

	// wave.Lost names a member that vanished earlier. If that one still does not serve, this second loss fails the
	// turn, because the rollback target may be crashing the members.
	if wave.Lost != "" && wave.Lost != turn.Member {
		first, listed := v.MemberOf(wave.Lost)
		if !listed || !v.serves(first) {
			text := fmt.Sprintf("%s stopped sending heartbeats after its restart into %s, "+
				"as %s did before; that binary may have crashed them", turn.Member, v.RunVersion(), wave.Lost)
			return v.handleFailedTurn(turn, reasons.Vanished, text)
		}
	}

	// The rollback continues without this member. Only a rollback run remembers the loss.
	step := v.dropTurn(turn.Member, "member.abandoned",
		"stopped sending heartbeats after its restart; no longer waited for")
	if v.Run.Kind == tracking.KindRollback {
		wave.Lost = turn.Member
		step.Run.Wave = wave
	}
	return step
}
