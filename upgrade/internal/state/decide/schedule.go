package decide

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file chooses the next member, and handles members that join, leave or are excluded. Outside fleets:
//
//   - No turn is granted until every member, including one that joins during the run, has verified the release and
//     passed its checks for this run.
//   - A retry is a new run with the same archive, so it needs new checks. A member runs them in the same loop in which
//     it would restart, so a permission left from the earlier run cannot be overlooked.
//   - An operator can exclude members (--forget) at the upload, at the start, or during the run. They are written to
//     the plan, which coordinators of every library version obey, and count again after the run.

// Participants returns the members that take part in the run: all current members, except those that an operator has
// excluded.
func (v *View) Participants() []cluster.Member {
	excluded := v.Plan.Forgotten
	if v.Run.Status == tracking.Staging || v.Run.Status == tracking.Staged { // there is no plan yet
		excluded = v.Run.Forgotten
	}
	if len(excluded) > 0 && (v.Run.Status == tracking.Finished || v.Run.Status == tracking.Failed) {
		excluded = slices.DeleteFunc(slices.Clone(excluded), v.Healthy) // members that have returned count again
	}
	return v.Without(excluded).Members
}

// Without returns a copy of v whose membership lacks the excluded members.
func (v View) Without(excluded []string) View {
	if len(excluded) > 0 {
		v.Members = slices.DeleteFunc(slices.Clone(v.Members), func(m cluster.Member) bool { return slices.Contains(excluded, string(m.ID)) })
	}
	return v
}

// trackMembership returns the step that records a member that has joined or left since the plan was written, or the
// zero Step if none has. A member that leaves before its turn is skipped. Outside fleets, one that leaves during its
// turn fails the run, because it might still restart.
func (v *View) trackMembership() Step {
	judge := View.endRemovedTurn
	if v.Fleet {
		judge = View.endStuckFleetTurn
	}
	if s := v.eachTurn(judge); s.Do != ActNothing {
		return s
	}
	switch {
	case len(v.Plan.Members) == 0, v.Fleet && len(v.Run.Joined)+len(v.Run.Left) >= maxListed:
		return Step{} // too many to list; granting turns does not depend on these lists
	case (v.AsPlanned || v.PlannedMembers()) && len(v.Run.Joined) == len(v.Run.Left):
		return Step{} // unchanged; this avoids another scan of a large cluster
	}
	known := slices.Concat(v.Plan.Members, v.Run.Joined)
	missing := make(map[string]bool, len(known))
	for _, id := range known {
		missing[id] = true
	}
	for _, m := range v.Members {
		id := string(m.ID)
		if !missing[id] {
			r := v.Draft()
			r.Joined = append(slices.Clone(r.Joined), id)
			r.Add(v.Now, id, "member.joined", "joined the cluster; it is added to this run")
			return writeRun(r)
		}
		delete(missing, id)
	}
	for _, id := range slices.Concat(v.Run.Left, v.Plan.Forgotten) {
		delete(missing, id)
	}
	if i := slices.IndexFunc(known, func(id string) bool { return missing[id] }); i >= 0 {
		r := v.Draft()
		r.Left = append(slices.Clone(r.Left), known[i])
		r.Add(v.Now, known[i], "member.left", "left the cluster; it is skipped")
		return writeRun(r)
	}
	return Step{}
}

// endRemovedTurn revokes or fails the turn t if its member was removed from the cluster. Otherwise it returns the zero
// Step.
func (v View) endRemovedTurn(t tracking.Turn) Step {
	switch _, found := v.MemberOf(t.Member); {
	case found:
		return Step{}
	case t.State == tracking.Granted:
		return v.dropTurn(t.Member, "member.revoked", "turn revoked: it was removed from the cluster")
	case t.State == tracking.TurnFailed && v.InWaves(): // keep the original failure reason
		return Step{}
	}
	return v.handleFailedTurn(t, reasons.RemovedByTheCluster,
		fmt.Sprintf("%s was %s when it was removed from the cluster", t.Member, describeState(t.State)))
}

// PlannedMembers reports whether the cluster has exactly the members that the plan listed at the start of the run, so
// that no arrival or departure needs to be recorded.
func (v *View) PlannedMembers() bool {
	return slices.EqualFunc(v.Plan.Members, v.Members, func(id string, m cluster.Member) bool { return id == string(m.ID) })
}

// Finished reports whether member is done with this run: it had its turn, or
// runs the target already.
//
//go:noinline
func (v *View) Finished(member string) bool {
	return v.isFinished(v.Reports[member])
}

// isFinished reports whether the member that wrote r has completed its turn in this run, or already runs the target
// binary.
func (v *View) isFinished(r tracking.Report) bool {
	if w := r.Last; w != nil && w.Run == v.Run.ID && w.Program == r.Program {
		return true // if the binary was replaced since, the member reports that in another turn
	}
	c := r.Checked
	return c != nil && c.Run == v.Run.ID && c.Text == "" && c.Target == r.Program
}

// othersDone reports whether every participant except member is done, or has failed.
func (v *View) othersDone(member string) bool {
	return !slices.ContainsFunc(v.Participants(), func(m cluster.Member) bool {
		return string(m.ID) != member && !v.Finished(string(m.ID)) && v.failure(string(m.ID)) == nil
	})
}

// grant returns the step that grants the next turns, or ends the run if no member is left. Non-voters go first, and the
// current leader goes last.
func (v *View) grant() Step {
	if v.Fleet {
		return v.grantInFleet()
	}
	var due, last []string
	done := 0
	all := v.Participants()
	engaged := v.inTurnOrFailed()
	for _, voters := range []bool{false, true} {
		for _, m := range all {
			id := string(m.ID)
			if m.Voter != voters || engaged[id] {
				continue
			}
			r := v.Reports[id]
			lost := v.rollbackMismatch(id, r)
			switch c := r.Checked; {
			case lost != "" && (c == nil || c.Text == ""):
				return v.failNotReady(id, reasons.NoPrevious, lost, done)
			case v.isFinished(r):
				done++
			case c == nil || c.Run != v.Run.ID:
				return v.waitForCheck(m) // no member is changed before all have passed their checks
			case c.Text != "":
				return v.checkFailed(id, *c, done)
			case m.Leader:
				last = []string{id}
			default:
				due = append(due, id)
			}
		}
	}
	if len(due) == 0 {
		due = last
	}
	if len(due) == 0 {
		return v.finish(done)
	}
	return v.grantAmong(due, 0, done, len(all))
}

// checkFailed handles the failed prerequisite check c of member id: it tolerates the failure if MaxFailures allows, and
// otherwise fails the run. done is the number of finished members.
func (v *View) checkFailed(id string, c tracking.Checked, done int) Step {
	if v.belowMaxFailures() {
		return v.tolerate(tracking.Failure{Member: id, Reason: c.Reason, Text: "is not ready: " + c.Text})
	}
	return v.failNotReady(id, c.Reason, c.Text, done)
}

// failNotReady fails the run because member id does not meet a prerequisite, once the active turns have ended. done is
// the number of finished members.
func (v *View) failNotReady(id, reason, why string, done int) Step {
	if len(v.Run.Turns) > 0 {
		return Step{}
	}
	text := id + " is not ready: " + why
	if done == 0 {
		text += "; no member was changed"
	}
	return v.FailRun(v.Draft(), id, reason, text)
}

// orRetryWithout returns a clause that suggests retrying the run with member excluded.
func orRetryWithout(member string) string { return OrWithout("retry", member) }

// OrWithout returns a clause that suggests running the command verb with the given members excluded.
func OrWithout(verb string, excluded ...string) string {
	are := " is"
	if len(excluded) > 1 {
		are = " are"
	}
	return "; or, if " + strings.Join(excluded, " and ") + are + " permanently removed, " + verb + forgetFlags(excluded)
}

// forgetFlags returns the shell-quoted --forget flags that exclude the given members.
func forgetFlags(excluded []string) (flags string) {
	for _, id := range excluded {
		flags += " --forget " + shellquote.Join(id)
	}
	return flags
}

// waitForAdmission records w as the reason why no turn can be granted, and fails the run once the wait has lasted for
// MemberTimeout. A new coordinator, or a pause, restarts that timer.
func (v *View) waitForAdmission(w *tracking.Waiting) Step {
	if len(v.Run.Turns) > 0 { // the end of an active turn may remove the obstacle
		return Step{}
	}
	who := w.Member
	limit := v.Plan.Rules.MemberTimeout
	left := limit
	if len(w.Because) > 0 {
		who = w.Because[0]
	}
	if old := v.Run.Waiting; old != nil && old.Gate == w.Gate {
		left -= v.Local.WaitedFor[""]
	}
	if left > 0 {
		w.Until = v.Now.Add(left)
		w.Owner = "the run's timeout for " + who
		if w.Reason == reasons.MemberUnhealthy {
			w.Do += orRetryWithout(who)
		}
		s := v.recordWait(w)
		s.Wait = Soonest(s.Wait, left)
		return s
	}
	return v.FailRun(v.Draft(), who, w.Reason, fmt.Sprintf("%s, for %v", w.Message, limit))
}

// AwaitsCheck reports whether member has yet to report its prerequisite checks for this run.
func (v *View) AwaitsCheck(member string) bool {
	return v.checkResult(member) == nil && !v.Finished(member)
}

// waitForCheck waits for m to report its prerequisite checks, and fails the run after MemberTimeout.
func (v *View) waitForCheck(m cluster.Member) Step {
	id := string(m.ID)
	left := v.Plan.Rules.MemberTimeout - v.Local.WaitedFor[id]
	switch {
	case len(v.Run.Turns) > 0:
		return Step{}
	case left <= 0 && v.OnTrial(id):
		return v.FailRun(v.Draft(), id, reasons.PrerequisiteFailed,
			fmt.Sprintf("%s has not finished the trial of an earlier run within %v", id, v.Plan.Rules.MemberTimeout))
	case left <= 0:
		return v.FailRun(v.Draft(), id, reasons.PrerequisiteFailed,
			fmt.Sprintf("%s has not reported within %v whether it is ready", id, v.Plan.Rules.MemberTimeout))
	case !v.Healthy(id) && v.OnTrial(id): // the binary on trial may be the cause
		w := trialWait(id, v.Reports[id].Version)
		w.Because, w.Until, w.Owner = []string{id}, v.Now.Add(left), "the run's timeout for "+id
		w.Message += "; it is not healthy, or does not answer"
		w.Do = "wait for the end of its trial, or bring it back" + orRetryWithout(id)
		return v.recordWait(w)
	case !v.Healthy(id):
		return v.recordWait(&tracking.Waiting{
			Gate: GateAdmission, Reason: reasons.MemberUnhealthy, Member: id, Because: []string{id},
			Message: id + " does not answer, and has not been checked",
			Until:   v.Now.Add(left), Owner: "the run's timeout for " + id,
			Do: "bring it back; the upgrade then continues automatically" + orRetryWithout(id),
		})
	}
	return Step{Wait: left}
}

// noTurnGranted reports whether no member has had a turn in r.
func noTurnGranted(r *tracking.Run) bool { return len(r.Turns) == 0 && r.LastMember == "" }

// finish returns the step that ends the run with a summary, once no member is due and the active turns have ended. done
// is the number of members that have the release. If that is zero and a member has failed, the run fails.
func (v *View) finish(done int) Step {
	failed := v.wave().Failed
	if len(v.Run.Turns) > 0 {
		return Step{}
	}
	if done == 0 && len(failed) > 0 {
		return v.FailRun(v.Draft(), failed[0].Member, failed[0].Reason, failed[0].Member+" "+failed[0].Text)
	}
	r := v.Draft()
	r.Wave.Next = nil
	r.Status, r.Phase, r.Ended, r.Archive.Version = tracking.Finished, "", v.Now, v.RunVersion()
	on := namesOrCount(memberIDsWhere(v.Participants(), v.reachedTarget))
	if v.Fleet {
		v.setTarget(&r)
	}
	r.FinalState = fmt.Sprintf("finished: %s on %s in %s", Title(r.Archive), on, formatDuration(v.Now.Sub(r.Started)))
	if r.Kind == tracking.KindRollback {
		r.FinalState += fmt.Sprintf(" (rolled back from %s)", r.From)
	}
	if len(v.Plan.Forgotten) > 0 {
		r.FinalState += ", without " + strings.Join(v.Plan.Forgotten, " ")
	}
	if staying := v.Staying(&r); len(staying) > 0 {
		r.FinalState += "; " + strings.Join(staying, ", ")
	}
	r.LastState, r.Ran = "done", v.historyWith(r.Archive.Version)
	switch {
	case !noTurnGranted(&r), r.Kind == tracking.KindRollback && v.Fleet && v.AnyRuns(r.From):
	case r.Kind == tracking.KindRollback: // the upgraded members had already rolled back locally
		r.FinalState += "; no member ran " + r.From + " by then"
	default:
		r.FinalState += "; it was already running there, nothing was replaced"
	}
	if len(failed) > 0 {
		r.FinalState += "; failed: " + list(failedMembers(v.wave()), " ")
	}
	down := v.unhealthyExcept("")
	if v.Fleet {
		down = slices.DeleteFunc(down, func(id string) bool { return !v.reachedTarget(id) })
		if skipped := v.describeSkipped(); skipped != "" {
			r.FinalState += "; skipped: " + skipped
		}
	}
	if len(down) > 0 { // these members became unreachable after their turns
		r.FinalState += "; no answer from " + nameMembers(down) + " now"
	}
	r.Add(v.Now, "", "run.finished", r.FinalState)
	return writeRun(r)
}
