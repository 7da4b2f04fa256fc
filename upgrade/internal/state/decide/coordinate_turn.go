package decide

import (
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// This file has the coordinator's steps for one active turn. The gates that the turn passes are in gates.go and
// health_gate.go.
//
// On cancellation, a grant is revoked, a prepared binary is removed, and a restart that has begun is completed. A
// standalone server that is still draining returns its permission. The coordinator does not wait for an unhealthy new
// binary: it drops that turn, and the last transcript line lists each member's version.

// budgetRewrite is how often a turn's remaining time is written to the record, for the next coordinator.
const budgetRewrite = time.Minute

// reasonGrace is how long the coordinator waits for a member that restarted with the wrong binary to report why, and to
// be seen as healthy. Otherwise the run would fail with a less useful reason, such as a timeout.
const reasonGrace = 3 * time.Second

// coordinateTurn returns the coordinator's step for an active turn. It handles failures and timeouts first, and then
// advances the turn according to its state.
func (v View) coordinateTurn(turn tracking.Turn) Step {
	if turn.State == tracking.TurnFailed {
		// After a restart with the wrong binary, give the member a moment to be seen as healthy before the run fails.
		if left := v.reasonGraceLeft(turn); left > 0 && !v.Healthy(turn.Member) {
			return Step{Wait: left}
		}
		return v.handleFailedTurn(turn, turn.Reason, turn.Member+" "+turn.Text)
	}

	// A turn can be revoked until its member has permission to restart.
	revocable := !IsRestarting(turn) && turn.State != tracking.Accepted
	if revocable && v.hasFatalFailure() {
		return v.dropTurn(turn.Member, "member.revoked", "turn revoked: another member has failed")
	}
	if revocable && v.alarmHolds() { // the alarm pauses the run, and the turn would time out meanwhile
		return v.dropTurn(turn.Member, "member.revoked", "turn revoked: canary analysis has raised the alarm")
	}

	spent := v.Local.Spent[turn.Member]
	if spent >= turn.Budget {
		return v.timeOutTurn(turn)
	}

	// The coordinator records the remaining time at intervals, so that its successor can continue the timeout.
	if spent >= budgetRewrite {
		return v.saveRemainingBudget(turn.Member, spent)
	}

	if wait := v.unreachableWait(turn); wait != nil {
		return v.recordWait(wait)
	}

	// The last voter with the old binary waits until the new one has been tested as the leader.
	if v.AwaitsLeader(turn) {
		if step, handled := v.judgeLeader(turn); handled {
			return step
		}
	}

	return v.coordinateTurnByState(turn)
}

// saveRemainingBudget returns the step that deducts spent from the time that is left for the turn of member. The next
// coordinator then continues the timeout, instead of starting it again.
func (v *View) saveRemainingBudget(member string, spent time.Duration) Step {
	run := v.Draft()
	run.Waiting = v.Run.Waiting
	run.Turn(member).Budget -= spent
	return writeRun(run)
}

// coordinateTurnByState returns the coordinator's step that advances turn, or the zero Step if its member acts next.
func (v *View) coordinateTurnByState(turn tracking.Turn) Step {
	switch turn.State {
	case tracking.Granted:
		return v.coordinateGranted(turn)
	case tracking.Prepared:
		if hasOpenRequest(turn) {
			return v.preRestartGate(turn)
		}
	case tracking.Rejoining:
		return v.coordinateRejoining(turn)
	case tracking.Accepted:
		return v.coordinateAccepted(turn)
	}
	return Step{}
}

// coordinateGranted revokes a turn that its member has not claimed, if the run is cancelled or the member unreachable.
func (v *View) coordinateGranted(turn tracking.Turn) Step {
	if v.Run.Wish == tracking.Cancel {
		return v.dropTurn(turn.Member, "member.revoked", "turn revoked")
	}

	// Nothing has changed on the member yet, and without a turn it can be excluded.
	if v.unreachableInTurn(turn) {
		return v.dropTurn(turn.Member, "member.revoked", "turn revoked: it does not answer")
	}
	return Step{}
}

// coordinateRejoining passes a turn whose new binary is on trial to the health gate, unless the run no longer waits for
// that trial.
func (v *View) coordinateRejoining(turn tracking.Turn) Step {
	if !v.HasRejoinReport(turn) {
		return v.healthGate(turn)
	}

	rejoin := v.Reports[turn.Member].Rejoin
	cancelled := v.Run.Wish == tracking.Cancel
	var why string
	switch {
	case cancelled && rejoin.Trouble != "":
		// A cancellation does not wait for a binary that may never become healthy.
		why = ", and " + rejoin.Trouble + "; no longer waited for"
	case v.Run.GoesBack():
		why = "; not waited for, because all members are rolling back"
	case cancelled && !rejoin.AnalyzedUntil.IsZero():
		why = "; its canary analysis is no longer waited for"
	default:
		return v.healthGate(turn)
	}
	return v.dropTurn(turn.Member, "member.abandoned", "runs "+v.TargetVersion(turn.Member)+why)
}

// coordinateAccepted removes an accepted turn once its member has reported the result of this attempt.
func (v *View) coordinateAccepted(turn tracking.Turn) Step {
	result := v.TurnResult(turn.Member)
	if result == nil || result.Attempt != turn.Attempt {
		return Step{}
	}

	text := fmt.Sprintf("%s in %s", result.Version, FormatDuration(result.Took))
	if result.Away > 0 {
		text += ", not reachable for " + FormatDuration(result.Away)
	}
	return v.dropTurn(turn.Member, "member.done", text)
}

// reasonGraceLeft returns how much longer to wait for the member of t to report why it restarted with the wrong binary.
// It returns 0 if that has not happened, or the time is up.
func (v *View) reasonGraceLeft(t tracking.Turn) time.Duration {
	elapsed, hasWrongBinary := v.Local.WrongBinaryFor[t.Member]
	if !hasWrongBinary {
		return 0
	}
	return max(0, reasonGrace-elapsed)
}

// hasOpenRequest reports whether t holds a request for permission to restart that the coordinator has not answered.
func hasOpenRequest(t tracking.Turn) bool {
	return t.State == tracking.Prepared && t.Asked != "" && t.Asked != t.Answer
}

// recentlyRequested reports whether the member of t has an unanswered restart request that is younger than
// RestartLease. Such a member counts as reachable, because health probes may use the port that its drain has closed.
func (v *View) recentlyRequested(t tracking.Turn) bool {
	return hasOpenRequest(t) && v.Local.RequestedFor[t.Member] < v.Plan.Rules.RestartLease
}

// mayStillRestart reports whether the member of t may hold an unexpired permission to restart. Its turn must not time
// out yet, because the turn, and not the lease, keeps two members from restarting at once.
func (v *View) mayStillRestart(t tracking.Turn) bool {
	return t.State == tracking.Restarting && v.Local.InStateFor[t.Member] < v.Plan.Rules.RestartLease
}

// minHealthyDeadline returns the time until the new binary of member id will have been healthy for MinHealthy, or 0 if
// that is no deadline any more.
func (v *View) minHealthyDeadline(id string) time.Duration {
	if left := v.Plan.Rules.MinHealthy - v.Local.HealthyFor[id]; left > 0 {
		return max(left, overdueWait)
	}

	// The time has passed. In a fleet, or if the member prolongs its trial, the turn now waits for the member's report.
	rejoin := v.Reports[id].Rejoin
	prolonged := rejoin != nil && rejoin.Soaking
	if v.Rules().changesArriveLate() || prolonged {
		return 0
	}
	return overdueWait
}
