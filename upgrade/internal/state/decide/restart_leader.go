package decide

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// coordinateRestart returns the leader's next step in a rolling restart. Followers only enforce the timeouts.
func (v *View) coordinateRestart() Step {
	if v.Holder() != "" {
		return v.awaitHolder()
	}

	elapsed := v.Local.Restart.Elapsed
	timeout := v.restartTimeout()
	if elapsed >= 2*timeout {
		// Any member may end the restart now: there may be no leader, or one that hangs.
		return v.restartTimedOut()
	}
	if !v.Leads() {
		return Step{}
	}
	if elapsed >= timeout {
		return v.restartTimedOut()
	}

	restart := v.Run.Restart
	if _, isMember := v.MemberOf(situation.DrainedMember(restart)); restart.Drain && !isMember {
		return v.WithdrawDrain("the member has left")
	}

	if restart.Turn == nil {
		return v.grantRestart()
	}
	return v.coordinateRestartTurn(restart.Turn)
}

// restartTimeout returns how long the rolling restart may stay in its current state.
func (v *View) restartTimeout() time.Duration {
	restart := v.Run.Restart
	turn := restart.Turn
	granted := turn != nil && turn.State == tracking.Granted
	if restart.Drain && !granted {
		return drainPatience
	}

	if turn == nil {
		return restart.Rules.MemberTimeout
	}
	if !Permitted(turn) {
		return restart.Rules.MemberTimeout + turn.Budget // the budget is the time that its application may stay busy
	}
	if restart.Wish == tracking.Cancel && !v.Healthy(turn.Member) {
		return restart.Rules.RestartLease // a cancelled restart only waits until the permission has expired
	}
	return restart.Rules.RestartLease + turn.Confirm
}

// coordinateRestartTurn returns the leader's step for the active turn of a rolling restart.
func (v *View) coordinateRestartTurn(turn *tracking.Turn) Step {
	if turn.State == tracking.Accepted && v.Healthy(turn.Member) {
		return v.editRestart(finishTurn)
	}
	if Permitted(turn) {
		// The member may be restarting, so its turn cannot be revoked.
		return v.restartWaits(v.turnWait(*turn))
	}

	_, isMember := v.MemberOf(turn.Member)
	if !isMember || v.Rules().cannotTakeTurn(turn.Member) {
		return v.revokeRestart()
	}

	if turn.State == tracking.Prepared {
		if v.viewForRestartGates(turn.Member).stopRefusal(turn.Member) != nil {
			return v.revokeRestart() // the admission gate then reports the cause
		}
		if !v.Run.Restart.Drain { // in a drain, the operator's request gives the permission
			return v.moveRestart(tracking.Restarting, permit)
		}
	}
	return v.restartWaits(v.turnWait(*turn))
}

// finishTurn counts the member that has the turn of r as done.
func finishTurn(r *tracking.Restart) {
	r.Pending = slices.DeleteFunc(r.Pending, func(id string) bool { return id == r.Turn.Member })
	r.Done++
	r.Turn = nil
	r.Waiting = nil
}

// viewForRestartGates returns a copy of v in which the rules of the rolling restart replace those of the last run, so
// that an upgrade's availability checks (gates) can decide whether member may restart.
func (v View) viewForRestartGates(member string) *View {
	restart := v.Run.Restart
	v.Run = runstate.Run{Rules: restart.Rules, Fleet: v.Run.Fleet, Restart: restart}
	v.Plan = runstate.Plan{Rules: restart.Rules}
	return v.Rules().beforeRestartOf(member)
}

// nextToRestart returns the first pending member that passes the admission gate, or else what the first one waits for.
func (v View) nextToRestart() (member string, firstRefusal *tracking.Waiting) {
	due := v.pendingInRestartOrder()

	v.outageCache = &outage{} // the gates scan the members only once; v is a copy
	for _, id := range due {
		if id == v.Self && !v.leaderMayRestartDespite(firstRefusal) {
			break
		}

		refusal := v.viewForRestartGates(id).admissionGate(id)
		if refusal == nil {
			return id, nil
		}
		if firstRefusal == nil {
			firstRefusal = refusal
		}
	}
	return "", firstRefusal
}

// pendingInRestartOrder returns the pending members that are able to restart. The leader, which is the local member,
// goes last, unless its turn only confirms that it runs its installed file.
func (v *View) pendingInRestartOrder() []string {
	due := slices.DeleteFunc(slices.Clone(v.Run.Restart.Pending), v.Rules().cannotTakeTurn)
	if i := slices.Index(due, v.Self); i >= 0 && !v.Local.Restart.UpToDate {
		due = slices.Delete(due, i, i+1)
		due = append(due, v.Self)
	}
	return due
}

// leaderMayRestartDespite reports whether the leader, which is the local member, may restart although an earlier member
// got refusal, which may be nil. The leader overtakes only a member that waits for it to become healthy.
func (v *View) leaderMayRestartDespite(refusal *tracking.Waiting) bool {
	return refusal == nil || slices.Contains(refusal.Because, v.Self)
}

// grantRestart returns the leader's step between the turns of a rolling restart. It refreshes the pending members,
// grants the next turn, records a wait, or ends the restart.
func (v *View) grantRestart() Step {
	restart := v.Run.Restart

	// Drop the pending members that have left, and list more if there is room. Write that only if the list changes.
	refresh := v.editRestart(v.refreshPending)
	if !slices.Equal(refresh.Run.Restart.Pending, restart.Pending) {
		return refresh
	}

	if len(restart.Pending) == 0 {
		// No member is pending any more. If the operator has named members, each of them must have had its turn.
		if restart.Done < len(restart.Named) {
			return v.endRestart(reasons.NoSuchMember, "a named member has left before its turn",
				"check the status, and restart that member if it returns")
		}
		return v.endRestart("", "", "") // success
	}
	if restart.Wish == tracking.Cancel {
		return v.endRestart(reasons.Cancelled, "", "")
	}

	if left := v.Local.Restart.StaggerLeft; left > 0 {
		return v.restartWaits(&tracking.Waiting{
			Reason:  reasons.Staggering,
			Message: "it leaves " + FormatDuration(restart.Stagger) + " between members",
			Do:      "nothing",
			Until:   v.Now.Add(left),
			Owner:   "--stagger",
		})
	}

	next, refusal := v.nextToRestart()
	if refusal != nil {
		refusal.Do = "fix the members that are down or not ready, and the restart continues; or cancel it"
		return v.restartWaits(refusal)
	}
	if next == "" { // no pending member is able to take a turn
		return v.awaitUnableMembers()
	}
	return v.editRestart(func(r *tracking.Restart) {
		r.Waiting = nil
		r.Turn = &tracking.Turn{Member: next, State: tracking.Granted, Began: v.Now, Since: v.Now}
	})
}

// refreshPending removes the members that have left the cluster from restart.Pending, and refills that list.
func (v *View) refreshPending(restart *tracking.Restart) {
	restart.Pending = slices.DeleteFunc(restart.Pending, func(id string) bool {
		_, isMember := v.MemberOf(id)
		return !isMember
	})
	if restart.After != "" {
		v.fillPending(restart)
	}
}

// awaitUnableMembers returns the leader's step if no pending member of a fleet can take a turn. The rolling restart
// waits for them, and fails after fleetSkipTimeout.
func (v *View) awaitUnableMembers() Step {
	pending := v.Run.Restart.Pending
	names := NameMembers(pending)
	wait := &tracking.Waiting{
		Reason:  reasons.MemberUnhealthy,
		Member:  pending[0],
		Message: names + " cannot take a turn (unreachable, hung, or with a library that is too old)",
		Do:      "check " + names + "; a process that is still running there has the old settings",
	}

	if v.Local.Restart.Elapsed < v.fleetSkipTimeout() {
		return v.restartWaits(wait)
	}
	return v.endRestart(wait.Reason, wait.Message, wait.Do)
}

// revokeRestart returns the step that removes the current turn of the rolling restart. Its member stays pending.
func (v *View) revokeRestart() Step {
	return v.editRestart(func(r *tracking.Restart) {
		r.Turn = nil
		r.Waiting = nil
	})
}

// moveRestart returns the step that moves the rolling restart's turn to state, and applies edit to it.
func (v *View) moveRestart(state tracking.State, edit func(*tracking.Turn)) Step {
	return v.editRestart(func(r *tracking.Restart) {
		r.Waiting = nil
		r.Turn.State = state
		r.Turn.Since = v.Now
		r.Turn.Waiting = nil
		edit(r.Turn)
	})
}

// restartWaits returns the step that records w, which may be nil, as the rolling restart's wait reason. It returns the
// zero Step if the reason is unchanged.
func (v *View) restartWaits(w *tracking.Waiting) Step {
	if sameWait(v.Run.Restart.Waiting, w) {
		return Step{}
	}
	return v.editRestart(func(r *tracking.Restart) { r.Waiting = v.dated(w) })
}

// dated returns a copy of w that begins now, unless it has a start. It returns nil for nil.
func (v *View) dated(w *tracking.Waiting) *tracking.Waiting {
	if w == nil {
		return nil
	}
	copied := *w
	copied.Since = cmp.Or(w.Since, v.Now)
	return &copied
}

// turnWait returns what turn waits for, as the leader sees it; nil if it is making progress.
func (v *View) turnWait(turn tracking.Turn) *tracking.Waiting {
	if v.Healthy(turn.Member) || v.Local.Restart.Elapsed < unreachableAfter {
		return turn.Waiting
	}

	message := turn.Member + " does not answer"
	if reportsObstacle(&turn) {
		message = turn.Member + " is unhealthy; its last report: " + turn.Waiting.Message
	}
	return &tracking.Waiting{
		Reason:  reasons.NotBackYet,
		Member:  turn.Member,
		Message: message,
		Do:      "look at the log of " + turn.Member,
	}
}

// reportsObstacle reports whether the member of t has said what is wrong. The wait for a Stop hook does not count,
// because the member cannot report its end.
func reportsObstacle(t *tracking.Turn) bool {
	return t.Waiting != nil && t.Waiting.Reason != reasons.Stopping
}

// restartTimedOut returns the step that fails the rolling restart after a timeout, with a description of what it waited
// for.
func (v *View) restartTimedOut() Step {
	restart := v.Run.Restart
	elapsed := FormatDuration(v.Local.Restart.Elapsed)
	if restart.Drain {
		// The drain is withdrawn rather than failed, so a command that still waits for it can ask again.
		return v.WithdrawDrain("it made no progress for " + elapsed + waitSuffix(restart.Waiting))
	}
	if !Permitted(restart.Turn) {
		cause := "the restart made no progress for " + elapsed + waitSuffix(restart.Waiting)
		remedy := "check the status and the logs of the members, fix the cause, and run restart again"
		return v.endRestart(reasons.MemberTimeout, cause, remedy)
	}

	// A member was permitted to restart, and has not recovered.
	turn := restart.Turn
	var state string
	switch {
	case reportsObstacle(turn):
		state = v.turnWait(*turn).Message
	case !v.Healthy(turn.Member):
		state = turn.Member + " is down"
	default:
		state = "it answers, but no new process has stayed ready"
	}
	cause := fmt.Sprintf("%s did not recover from its restart within %s: %s", turn.Member, elapsed, state)
	return v.endRestart(reasons.MemberTimeout, cause, fixSettings(turn.Member))
}

// fixSettings returns the advice for a member that did not recover from a rolling restart.
func fixSettings(member string) string {
	return "look at the log of " + member + ", fix its settings, and start it if it is down; then run restart again"
}
