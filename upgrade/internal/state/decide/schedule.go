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

// Participants are the members that the run is about: all that belong to the
// cluster now, but those that an operator has given up.
func (v View) Participants() []cluster.Member {
	excluded := v.Plan.Forgotten
	if v.Run.Status == tracking.Staging || v.Run.Status == tracking.Staged { // there is no plan yet
		excluded = v.Run.Forgotten
	}
	if len(excluded) > 0 && (v.Run.Status == tracking.Finished || v.Run.Status == tracking.Failed) {
		excluded = slices.DeleteFunc(slices.Clone(excluded), v.Healthy) // who is back since counts again
	}
	return v.Without(excluded).Members
}

// Without is v as if the members gone did not belong to the cluster.
func (v View) Without(excluded []string) View {
	if len(excluded) > 0 {
		v.Members = slices.DeleteFunc(slices.Clone(v.Members), func(m cluster.Member) bool { return slices.Contains(excluded, string(m.ID)) })
	}
	return v
}

// trackMembership puts on record who came and who left since the plan was frozen. A
// member that left before its turn is passed over; one that left in the middle
// of it ends the run, because nobody knows whether it is coming back.
func (v View) trackMembership() Step {
	judge := View.endRemovedTurn
	if v.Fleet {
		judge = View.endStuckFleetTurn
	}
	if s := v.eachTurn(judge); s.Do != ActNothing {
		return s
	}
	switch {
	case len(v.Plan.Members) == 0, v.Fleet && len(v.Run.Joined)+len(v.Run.Left) >= maxListed:
		return Step{} // too many to keep track of; who gets a turn does not depend on it
	case (v.AsPlanned || v.PlannedMembers()) && len(v.Run.Joined) == len(v.Run.Left):
		return Step{} // as it was; a large cluster is looked through once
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

// endRemovedTurn ends the turn of a member that was removed; the step is zero for any other.
func (v View) endRemovedTurn(t tracking.Turn) Step {
	switch _, found := v.MemberOf(t.Member); {
	case found:
		return Step{}
	case t.State == tracking.Granted:
		return v.dropTurn(t.Member, "member.revoked", "turn revoked: it was removed from the cluster")
	case t.State == tracking.TurnFailed && v.InWaves(): // it keeps its reason
		return Step{}
	}
	return v.handleFailedTurn(t, reasons.RemovedByTheCluster,
		fmt.Sprintf("%s was %s when it was removed from the cluster", t.Member, describeState(t.State)))
}

// PlannedMembers reports whether the members are those of the plan.
func (v View) PlannedMembers() bool {
	return slices.EqualFunc(v.Plan.Members, v.Members, func(id string, m cluster.Member) bool { return id == string(m.ID) })
}

// Finished reports whether member is done with this run: it had its turn, or
// runs the target already.
func (v View) Finished(member string) bool {
	return v.isFinished(v.Reports[member])
}

// isFinished is finished of the member whose report is r.
func (v View) isFinished(r tracking.Report) bool {
	if w := r.Last; w != nil && w.Run == v.Run.ID && w.Program == r.Program {
		return true // else somebody has put another program there since, and it says so in a turn of its own
	}
	c := r.Checked
	return c != nil && c.Run == v.Run.ID && c.Text == "" && c.Target == r.Program
}

// othersDone reports whether every member but this one is done, or has failed.
func (v View) othersDone(member string) bool {
	return !slices.ContainsFunc(v.Participants(), func(m cluster.Member) bool {
		return string(m.ID) != member && !v.Finished(string(m.ID)) && v.failure(string(m.ID)) == nil
	})
}

// grant gives the next members their turns, or ends the run. Members without a vote
// come first, whoever leads now comes last.
func (v View) grant() Step {
	if v.Fleet {
		return v.grantInFleet()
	}
	var due, last []string
	done, all, engaged := 0, v.Participants(), v.inTurnOrFailed()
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
				return v.waitForCheck(m) // nobody is touched before all are looked at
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

// checkFailed is the step for a member whose check c has failed; done have had their turns.
func (v View) checkFailed(id string, c tracking.Checked, done int) Step {
	if v.belowMaxFailures() {
		return v.tolerate(tracking.Failure{Member: id, Reason: c.Reason, Text: "is not ready: " + c.Text})
	}
	return v.failNotReady(id, c.Reason, c.Text, done)
}

// failNotReady ends the run because of what a member has found on its machine; done have
// had their turns. Turns in flight end first.
func (v View) failNotReady(id, reason, why string, done int) Step {
	if len(v.Run.Turns) > 0 {
		return Step{}
	}
	text := id + " is not ready: " + why
	if done == 0 {
		text += "; no member was changed"
	}
	return v.FailRun(v.Draft(), id, reason, text)
}

func orRetryWithout(member string) string { return OrWithout("retry", member) }

// OrWithout is the other remedy: the command verb goes on without the members gone.
func OrWithout(verb string, excluded ...string) string {
	are := " is"
	if len(excluded) > 1 {
		are = " are"
	}
	return "; or, if " + strings.Join(excluded, " and ") + are + " permanently removed, " + verb + forgetFlags(excluded)
}

// forgetFlags are the flags that give members up.
func forgetFlags(excluded []string) (flags string) {
	for _, id := range excluded {
		flags += " --forget " + shellquote.Join(id)
	}
	return flags
}

// waitForAdmission waits for what keeps anybody from a turn: not longer than a turn may
// take. Whoever takes over counts anew, for a wait does not outlive that.
func (v View) waitForAdmission(w *tracking.Waiting) Step {
	if len(v.Run.Turns) > 0 { // the end of one of them may be all that it takes
		return Step{}
	}
	who, limit := w.Member, v.Plan.Rules.MemberTimeout
	left := limit
	if len(w.Because) > 0 {
		who = w.Because[0]
	}
	if old := v.Run.Waiting; old != nil && old.Gate == w.Gate {
		left -= v.Local.Waits[""]
	}
	if left > 0 {
		w.Until, w.Owner = v.Now.Add(left), "the run's timeout for "+who
		if w.Reason == reasons.MemberUnhealthy {
			w.Do += orRetryWithout(who)
		}
		s := v.recordWait(w)
		s.Wait = Soonest(s.Wait, left)
		return s
	}
	return v.FailRun(v.Draft(), who, w.Reason, fmt.Sprintf("%s, for %v", w.Message, limit))
}

// Unsaid reports whether member has yet to say whether it is ready for this run.
func (v View) Unsaid(member string) bool { return v.checkResult(member) == nil && !v.Finished(member) }

// waitForCheck waits for a member that has not said yet whether it is ready.
func (v View) waitForCheck(m cluster.Member) Step {
	id := string(m.ID)
	left := v.Plan.Rules.MemberTimeout - v.Local.Waits[id]
	switch {
	case len(v.Run.Turns) > 0:
		return Step{}
	case left <= 0 && v.OnTrial(id):
		return v.FailRun(v.Draft(), id, reasons.PrerequisiteFailed,
			fmt.Sprintf("%s has not finished the trial of an earlier run within %v", id, v.Plan.Rules.MemberTimeout))
	case left <= 0:
		return v.FailRun(v.Draft(), id, reasons.PrerequisiteFailed,
			fmt.Sprintf("%s has not reported within %v whether it is ready", id, v.Plan.Rules.MemberTimeout))
	case !v.Healthy(id) && v.OnTrial(id): // it may be the program on trial that makes it so
		w := trialWait(id, v.Reports[id].Version)
		w.Because, w.Until, w.Owner = []string{id}, v.Now.Add(left), "the run's timeout for "+id
		w.Message += "; it is not healthy, or does not answer"
		w.Do = "wait for the end of its trial, or bring it back" + orRetryWithout(id)
		return v.recordWait(w)
	case !v.Healthy(id):
		return v.recordWait(&tracking.Waiting{
			Gate: "A", Reason: reasons.MemberUnhealthy, Member: id, Because: []string{id},
			Message: id + " does not answer, and has not been checked",
			Until:   v.Now.Add(left), Owner: "the run's timeout for " + id,
			Do: "bring it back; the upgrade then continues automatically" + orRetryWithout(id),
		})
	}
	return Step{Wait: left}
}

// noTurnGranted reports whether no member has had a turn in r.
func noTurnGranted(r tracking.Run) bool { return len(r.Turns) == 0 && r.LastMember == "" }

// finish ends the run, in which nobody is due any more and done members have the release. Turns in flight end first.
func (v View) finish(done int) Step {
	failed := v.wave().Failed
	if len(v.Run.Turns) > 0 {
		return Step{}
	}
	if done == 0 && len(failed) > 0 {
		return v.FailRun(v.Draft(), failed[0].Member, failed[0].Reason, failed[0].Member+" "+failed[0].Text)
	}
	r := v.Draft()
	r.Wave.Next = nil
	r.Status, r.Phase, r.Ended, r.Archive.Version = tracking.Finished, "", v.Now, v.Brought()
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
	if staying := v.Staying(r); len(staying) > 0 {
		r.FinalState += "; " + strings.Join(staying, ", ")
	}
	r.LastState, r.Ran = "done", v.historyWith(r.Archive.Version)
	switch {
	case !noTurnGranted(r), r.Kind == tracking.KindRollback && v.Fleet && v.AnyRuns(r.From):
	case r.Kind == tracking.KindRollback: // who ran the other version had put it back before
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
	if len(down) > 0 { // since its turn
		r.FinalState += "; no answer from " + nameMembers(down) + " now"
	}
	r.Add(v.Now, "", "run.finished", r.FinalState)
	return writeRun(r)
}
