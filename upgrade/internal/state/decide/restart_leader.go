package decide

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// coordinateRestart returns the leader's next step in a rolling restart. Followers only enforce the timeouts, doubled,
// in case the leader has an older library version that ignores the restart.
func (v *View) coordinateRestart() Step {
	if v.Holder() != "" {
		return v.awaitHolder()
	}

	r := v.Run.Restart
	t := r.Turn
	limit := r.Rules.MemberTimeout
	switch {
	case r.Drain && (t == nil || t.State != tracking.Granted):
		limit = drainPatience
	case Permitted(t) && r.Wish == tracking.Cancel && !v.Healthy(t.Member):
		limit = r.Rules.RestartLease
	case Permitted(t):
		limit = r.Rules.RestartLease + t.Confirm
	case t != nil:
		limit += t.Budget
	}
	switch elapsed := v.Local.Restart.Elapsed; {
	case elapsed >= 2*limit, elapsed >= limit && v.Leads():
		return v.restartTimedOut()
	case !v.Leads():
		return Step{}
	case r.Drain && !v.anyMember(func(id string) bool { return id == situation.DrainedMember(r) }):
		return v.WithdrawDrain("the member has left")
	case t == nil:
		return v.grantRestart()
	}
	switch _, member := v.MemberOf(t.Member); {
	case t.State == tracking.Accepted && v.Healthy(t.Member):
		return v.editRestart(finishTurn)
	case Permitted(t):
	case !member || v.unableToRestart(t.Member), t.State == tracking.Prepared && v.mustTransfer(t.Member):
		return v.revokeRestart()
	case t.State == tracking.Prepared && v.viewForRestartGates(t.Member).checkLimits(GatePreRestart, t.Member) != nil:
		return v.revokeRestart() // the admission gate then reports the cause
	case t.State == tracking.Prepared && !r.Drain: // in a drain, the caller's request passes this gate
		return v.moveRestart(tracking.Restarting, func(t *tracking.Turn) { t.Answer = t.Asked })
	}
	return v.restartWaits(v.turnWait(*t))
}

// finishTurn counts the member that has the turn of r as done.
func finishTurn(r *tracking.Restart) {
	r.Pending = slices.DeleteFunc(r.Pending, func(id string) bool { return id == r.Turn.Member })
	r.Done = r.Done + 1
	r.Turn = nil
	r.Waiting = nil
}

// viewForRestartGates returns a copy of v in which the rules of the rolling restart replace those of the last run, so
// that an upgrade's availability checks (gates) can decide whether member may restart. That member counts as healthy,
// since the restart may fix it.
func (v View) viewForRestartGates(member string) *View {
	r := v.Run.Restart
	v.Run = tracking.Run{Rules: r.Rules, Fleet: v.Run.Fleet, Restart: r}
	v.Plan = tracking.Plan{Rules: r.Rules}
	if !v.Fleet {
		v.Reports, v.Members = v.Local.Restart.Replies, slices.Clone(v.Members) // reports are current only in a run
		for i, m := range v.Members {
			v.Members[i].Healthy = m.Healthy || string(m.ID) == member
		}
	}
	return &v
}

// unableToRestart reports whether a member of a fleet cannot take a turn now. The others do not wait for it.
func (v *View) unableToRestart(id string) bool {
	return v.Fleet && (!v.Healthy(id) || v.Reports[id].Presence.Hung || !v.Supports(id, features.Restart))
}

// nextToRestart returns the first pending member that passes the admission gate, or else what the first one waits for.
// The leader goes last, unless the others are waiting for it to become healthy, or its turn only confirms that it
// runs its installed file.
func (v View) nextToRestart() (member string, w *tracking.Waiting) {
	due := slices.DeleteFunc(slices.Clone(v.Run.Restart.Pending), v.unableToRestart)
	if i := slices.Index(due, v.Self); i >= 0 && !v.Local.Restart.UpToDate {
		due = append(slices.Delete(due, i, i+1), v.Self)
	}
	v.outageCache = &outage{}
	for _, id := range due {
		if id == v.Self && w != nil && !slices.Contains(w.Because, id) {
			break
		}
		refusal := v.viewForRestartGates(id).admissionGate(id)
		if refusal == nil {
			return id, nil
		}
		w = cmp.Or(w, refusal)
	}
	return "", w
}

// grantRestart returns the leader's step between the turns of a rolling restart. It refreshes the pending members,
// grants the next turn, records a wait, or ends the restart.
func (v *View) grantRestart() Step {
	r := v.Run.Restart
	if s := v.editRestart(func(r *tracking.Restart) {
		r.Pending = slices.DeleteFunc(r.Pending, func(id string) bool { _, found := v.MemberOf(id); return !found })
		if r.After != "" {
			v.fillPending(r)
		}
	}); !slices.Equal(s.Run.Restart.Pending, r.Pending) {
		return s
	}
	switch next, w := v.nextToRestart(); {
	case len(r.Pending) == 0 && r.Done < len(r.Named):
		return v.endRestart(reasons.NoSuchMember, "a named member has left before its turn",
			"check the status, and restart that member if it returns")
	case len(r.Pending) == 0:
		return v.endRestart("", "", "")
	case r.Wish == tracking.Cancel:
		return v.endRestart(reasons.Cancelled, "", "")
	case v.Local.Restart.StaggerLeft > 0:
		return v.restartWaits(&tracking.Waiting{Reason: reasons.Staggering,
			Message: "it leaves " + formatDuration(r.Stagger) + " between members", Do: "nothing",
			Until: v.Now.Add(v.Local.Restart.StaggerLeft), Owner: "--stagger"})
	case w != nil:
		w.Do = "fix the members that are down or not ready, and the restart continues; or cancel it"
		return v.restartWaits(w)
	case next != "":
		return v.editRestart(func(r *tracking.Restart) {
			r.Waiting = nil
			r.Turn = &tracking.Turn{Member: next, State: tracking.Granted, Began: v.Now, Since: v.Now}
		})
	}
	w := &tracking.Waiting{Reason: reasons.MemberUnhealthy, Member: r.Pending[0],
		Message: nameMembers(r.Pending) + " cannot take a turn (unreachable, hung, or with an earlier version)",
		Do:      "check " + nameMembers(r.Pending) + "; a process that is still running there has the old settings"}
	if v.Local.Restart.Elapsed < v.fleetSkipTimeout() {
		return v.restartWaits(w)
	}
	return v.endRestart(w.Reason, w.Message, w.Do)
}

// revokeRestart returns the step that removes the current turn of the rolling restart. Its member stays pending.
func (v *View) revokeRestart() Step {
	return v.editRestart(func(r *tracking.Restart) { r.Turn, r.Waiting = nil, nil })
}

// moveRestart returns the step that moves the rolling restart's turn to state, and applies edit to it.
func (v *View) moveRestart(state tracking.State, edit func(*tracking.Turn)) Step {
	return v.editRestart(func(r *tracking.Restart) {
		r.Turn.State, r.Turn.Since, r.Turn.Waiting, r.Waiting = state, v.Now, nil, nil
		edit(r.Turn)
	})
}

// restartWaits returns the step that records w, which may be nil, as the rolling restart's wait reason. It returns the
// zero Step if the reason is unchanged.
func (v *View) restartWaits(w *tracking.Waiting) Step {
	if sameWait(v.Run.Restart.Waiting, w) {
		return Step{}
	}
	if w != nil && w.Since.IsZero() {
		w.Since = v.Now
	}
	return v.editRestart(func(r *tracking.Restart) { r.Waiting = w })
}

// turnWait returns what the turn t waits for, as the leader sees it; nil if it is making progress.
func (v *View) turnWait(t tracking.Turn) *tracking.Waiting {
	if v.Healthy(t.Member) || v.Local.Restart.Elapsed < unreachableAfter {
		return t.Waiting
	}
	w := &tracking.Waiting{Reason: reasons.NotBackYet, Member: t.Member, Message: t.Member + " does not answer",
		Do: "look at the log of " + t.Member}
	if reportsObstacle(&t) {
		w.Message = t.Member + " is unhealthy; its last report: " + t.Waiting.Message
	}
	return w
}

// reportsObstacle reports whether the member of t has said what is wrong. The wait for a Stop hook does not count,
// because the member cannot report its end.
func reportsObstacle(t *tracking.Turn) bool {
	return t.Waiting != nil && t.Waiting.Reason != reasons.Stopping
}

// restartTimedOut returns the step that fails the rolling restart after a timeout, with a description of what it waited
// for.
func (v *View) restartTimedOut() Step {
	r := v.Run.Restart
	elapsed := formatDuration(v.Local.Restart.Elapsed)
	if r.Drain { // a caller that is still waiting asks again
		return v.WithdrawDrain("it made no progress for " + elapsed + waitSuffix(r.Waiting))
	}
	if !Permitted(r.Turn) {
		return v.endRestart(reasons.MemberTimeout, "the restart made no progress for "+elapsed+waitSuffix(r.Waiting),
			"check the status and the logs of the members, fix the cause, and run restart again")
	}
	t := *r.Turn
	state := "it answers, but no new process has stayed ready"
	w := v.turnWait(t)
	switch {
	case reportsObstacle(&t):
		state = w.Message
	case !v.Healthy(t.Member):
		state = t.Member + " is down"
	}
	return v.endRestart(reasons.MemberTimeout,
		fmt.Sprintf("%s did not recover from its restart within %s: %s", t.Member, elapsed, state), fixSettings(t.Member))
}

// fixSettings returns the advice for a member that did not recover from a rolling restart.
func fixSettings(member string) string {
	return "look at the log of " + member + ", fix its settings, and start it if it is down; then run restart again"
}

// RestartWitnesses returns the other voters that must confirm that they are applying the replicated log before the
// leader takes the step s of a rolling restart, so that the quorum does not rely on a stalled voter. Only steps that
// grant a turn, permit a restart or transfer leadership need that.
func (v *View) RestartWitnesses(s Step) (members []cluster.Member) {
	if v.Fleet || !v.Leads() || !v.Run.Restart.InProgress() {
		return nil
	}
	was := v.Run.Restart.Turn
	is := cmp.Or(s.Run.Restart, v.Run.Restart).Turn
	grants, permits := was == nil && is != nil, !Permitted(was) && Permitted(is)
	transfers := s.Do == ActTransferLeadership && v.Run.Turn(v.Self) == nil // a rollback's turn has its own witnesses
	if !grants && !permits && !transfers {
		return nil
	}
	for _, m := range v.Members {
		if id := string(m.ID); m.Voter && m.Healthy && id != v.Self && (was == nil || id != was.Member) {
			members = append(members, m)
		}
	}
	return members
}
