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

	// After the run, members that have returned count again.
	ended := v.Run.Status == tracking.Finished || v.Run.Status == tracking.Failed
	if ended && len(excluded) > 0 {
		excluded = slices.DeleteFunc(slices.Clone(excluded), v.Healthy)
	}
	return v.Without(excluded).Members
}

// Without returns a copy of v whose membership lacks the excluded members.
func (v View) Without(excluded []string) View {
	if len(excluded) > 0 {
		v.Members = slices.DeleteFunc(slices.Clone(v.Members), func(m cluster.Member) bool {
			return slices.Contains(excluded, string(m.ID))
		})
	}
	return v
}

// trackMembership returns the step that records a member that has joined or left since the plan was written, or the
// zero Step if none has. A member that leaves before its turn is skipped. Outside fleets, one that leaves during its
// turn fails the run, because it might still restart.
func (v *View) trackMembership() Step {
	endTurn := View.endRemovedTurn
	if v.Fleet {
		endTurn = View.endStuckFleetTurn
	}
	if step := v.eachTurn(endTurn); step.Do != ActNothing {
		return step
	}

	// There may be too many members or changes to list. Granting turns does not depend on these lists.
	listsFull := v.Fleet && len(v.Run.Joined)+len(v.Run.Left) >= maxListed
	if len(v.Plan.Members) == 0 || listsFull {
		return Step{}
	}

	// Avoid another scan of a large cluster if nothing has changed.
	asPlanned := v.AsPlanned || v.PlannedMembers()
	if asPlanned && len(v.Run.Joined) == len(v.Run.Left) {
		return Step{}
	}
	return v.recordJoinOrLeave()
}

// recordJoinOrLeave returns the step that records one member that has joined or left, or the zero Step if the run
// already lists them all.
func (v *View) recordJoinOrLeave() Step {
	known := slices.Concat(v.Plan.Members, v.Run.Joined)
	unseen := make(map[string]bool, len(known))
	for _, id := range known {
		unseen[id] = true
	}

	// A member that the run does not know has joined.
	for _, m := range v.Members {
		id := string(m.ID)
		if !unseen[id] {
			run := v.Draft()
			run.Joined = append(slices.Clone(run.Joined), id)
			run.Add(v.Now, id, "member.joined", "joined the cluster; it is added to this run")
			return writeRun(run)
		}
		delete(unseen, id)
	}

	// Those that remain unseen have left, which may already be on record.
	for _, id := range slices.Concat(v.Run.Left, v.Plan.Forgotten) {
		delete(unseen, id)
	}
	for _, id := range known {
		if unseen[id] {
			run := v.Draft()
			run.Left = append(slices.Clone(run.Left), id)
			run.Add(v.Now, id, "member.left", "left the cluster; it is skipped")
			return writeRun(run)
		}
	}
	return Step{}
}

// endRemovedTurn revokes or fails turn if its member was removed from the cluster. Otherwise it returns the zero Step.
func (v View) endRemovedTurn(turn tracking.Turn) Step {
	if _, isMember := v.MemberOf(turn.Member); isMember {
		return Step{}
	}
	if turn.State == tracking.Granted {
		return v.dropTurn(turn.Member, "member.revoked", "turn revoked: it was removed from the cluster")
	}
	if turn.State == tracking.TurnFailed && v.InWaves() {
		return Step{} // keep the original failure reason
	}

	text := fmt.Sprintf("%s was %s when it was removed from the cluster", turn.Member, describeState(turn.State))
	return v.handleFailedTurn(turn, reasons.RemovedByTheCluster, text)
}

// PlannedMembers reports whether the cluster has exactly the members that the plan listed at the start of the run, so
// that no arrival or departure needs to be recorded.
func (v *View) PlannedMembers() bool {
	return slices.EqualFunc(v.Plan.Members, v.Members, func(id string, m cluster.Member) bool {
		return id == string(m.ID)
	})
}

// Finished reports whether member is done with this run: it had its turn, or
// runs the target already.
//
//go:noinline
func (v *View) Finished(member string) bool {
	return v.isFinished(v.Reports[member])
}

// isFinished reports whether the member that wrote report has completed its turn in this run, or already runs the
// target binary.
func (v *View) isFinished(report tracking.Report) bool {
	// The result of a turn counts only for the binary that it installed. If that was replaced since, the member
	// reports so in another turn.
	result := report.Last
	if result != nil && result.Run == v.Run.ID && result.Program == report.Program {
		return true
	}

	check := report.Checked
	passed := check != nil && check.Run == v.Run.ID && check.Text == ""
	return passed && check.Target == report.Program
}

// othersDone reports whether every participant except member is done, or has failed.
func (v *View) othersDone(member string) bool {
	for _, other := range v.Participants() {
		id := string(other.ID)
		if id != member && !v.Finished(id) && v.failure(id) == nil {
			return false
		}
	}
	return true
}

// grant returns the step that grants the next turns, or ends the run if no member is left. Non-voters go first, and the
// current leader goes last.
func (v *View) grant() Step {
	if v.Fleet {
		return v.grantInFleet()
	}

	participants := v.Participants()
	inTurnOrFailed := v.inTurnOrFailed()
	var due, dueLeader []string
	done := 0

	// Collect the members that await a turn: the non-voters in the first pass, and the voters in the second.
	for _, voters := range []bool{false, true} {
		for _, member := range participants {
			id := string(member.ID)
			if member.Voter != voters || inTurnOrFailed[id] {
				continue
			}

			report := v.Reports[id]
			check := report.Checked
			checkFailed := check != nil && check.Text != ""
			if mismatch := v.rollbackMismatch(id, report); mismatch != "" && !checkFailed {
				return v.failNotReady(id, reasons.NoPrevious, mismatch, done)
			}
			if v.isFinished(report) {
				done++
				continue
			}

			// No member is changed before all have passed their checks.
			if check == nil || check.Run != v.Run.ID {
				return v.waitForCheck(member)
			}
			if checkFailed {
				return v.checkFailed(id, *check, done)
			}

			if member.Leader {
				dueLeader = []string{id}
			} else {
				due = append(due, id)
			}
		}
	}

	// The leader gets its turn only when no other member is due.
	if len(due) > 0 {
		return v.grantAmong(due, 0, done, len(participants))
	}
	if len(dueLeader) > 0 {
		return v.grantAmong(dueLeader, 0, done, len(participants))
	}
	return v.finish(done)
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
	names := strings.Join(excluded, " and ")
	return "; or, if " + names + are + " permanently removed, " + verb + forgetFlags(excluded)
}

// forgetFlags returns the shell-quoted --forget flags that exclude the given members.
func forgetFlags(excluded []string) (flags string) {
	for _, id := range excluded {
		flags += " --forget " + shellquote.Join(id)
	}
	return flags
}

// waitForAdmission records wait as the reason why no turn can be granted, and fails the run once the wait has lasted
// for MemberTimeout. A new coordinator, or a pause, restarts that timer.
func (v *View) waitForAdmission(wait *tracking.Waiting) Step {
	if len(v.Run.Turns) > 0 {
		return Step{} // the end of an active turn may remove the obstacle
	}

	blamed := wait.Member
	if len(wait.Because) > 0 {
		blamed = wait.Because[0]
	}

	// The timer keeps running for as long as the run waits at this gate, even if the reason changes.
	timeout := v.Plan.Rules.MemberTimeout
	left := timeout
	if recorded := v.Run.Waiting; recorded != nil && recorded.Gate == wait.Gate {
		left -= v.Local.WaitedFor[""]
	}
	if left <= 0 {
		return v.FailRun(v.Draft(), blamed, wait.Reason, fmt.Sprintf("%s, for %v", wait.Message, timeout))
	}

	wait.Until = v.Now.Add(left)
	wait.Owner = "the run's timeout for " + blamed
	if wait.Reason == reasons.MemberUnhealthy {
		wait.Do += orRetryWithout(blamed)
	}
	step := v.recordWait(wait)
	step.Wait = Soonest(step.Wait, left)
	return step
}

// AwaitsCheck reports whether member has yet to report its prerequisite checks for this run.
func (v *View) AwaitsCheck(member string) bool {
	return v.checkResult(member) == nil && !v.Finished(member)
}

// waitForCheck waits for m to report its prerequisite checks, and fails the run after MemberTimeout.
func (v *View) waitForCheck(m cluster.Member) Step {
	if len(v.Run.Turns) > 0 {
		return Step{}
	}

	id := string(m.ID)
	timeout := v.Plan.Rules.MemberTimeout
	left := timeout - v.Local.WaitedFor[id]
	if left <= 0 {
		text := fmt.Sprintf("%s has not reported within %v whether it is ready", id, timeout)
		if v.OnTrial(id) {
			text = fmt.Sprintf("%s has not finished the trial of an earlier run within %v", id, timeout)
		}
		return v.FailRun(v.Draft(), id, reasons.PrerequisiteFailed, text)
	}
	if v.Healthy(id) {
		return Step{Wait: left}
	}

	// The member is unhealthy, so tell the operator what the run waits for.
	var wait *tracking.Waiting
	if v.OnTrial(id) {
		// The binary on trial may be the cause.
		wait = trialWait(id, v.Reports[id].Version)
		wait.Message += "; it is not healthy, or does not answer"
		wait.Do = "wait for the end of its trial, or bring it back" + orRetryWithout(id)
	} else {
		wait = &tracking.Waiting{
			Gate:    GateAdmission,
			Reason:  reasons.MemberUnhealthy,
			Member:  id,
			Message: id + " does not answer, and has not been checked",
			Do:      "bring it back; the upgrade then continues automatically" + orRetryWithout(id),
		}
	}
	wait.Because = []string{id}
	wait.Until = v.Now.Add(left)
	wait.Owner = "the run's timeout for " + id
	return v.recordWait(wait)
}

// noTurnGranted reports whether no member has had a turn in r.
func noTurnGranted(r *tracking.Run) bool { return len(r.Turns) == 0 && r.LastMember == "" }

// finish returns the step that ends the run with a summary, once no member is due and the active turns have ended. done
// is the number of members that have the release. If that is zero and a member has failed, the run fails.
func (v *View) finish(done int) Step {
	if len(v.Run.Turns) > 0 {
		return Step{}
	}
	if failed := v.wave().Failed; done == 0 && len(failed) > 0 {
		first := failed[0]
		return v.FailRun(v.Draft(), first.Member, first.Reason, first.Member+" "+first.Text)
	}

	run := v.Draft()
	run.Status = tracking.Finished
	run.Phase = ""
	run.Ended = v.Now
	run.Wave.Next = nil
	run.Archive.Version = v.RunVersion()
	if v.Fleet {
		v.setTarget(&run)
	}
	run.Ran = v.historyWith(run.Archive.Version)

	run.LastState = "done"
	run.FinalState = v.describeFinishedRun(&run) + v.describeMissingMembers()
	run.Add(v.Now, "", "run.finished", run.FinalState)
	return writeRun(run)
}

// describeFinishedRun returns the part of the final message that states what the finished run has installed, and where.
func (v *View) describeFinishedRun(run *tracking.Run) string {
	isRollback := run.Kind == tracking.KindRollback
	members := namesOrCount(memberIDsWhere(v.Participants(), v.reachedTarget))
	took := formatDuration(v.Now.Sub(run.Started))

	text := fmt.Sprintf("finished: %s on %s in %s", Title(run.Archive), members, took)
	if isRollback {
		text += fmt.Sprintf(" (rolled back from %s)", run.From)
	}
	if len(v.Plan.Forgotten) > 0 {
		text += ", without " + strings.Join(v.Plan.Forgotten, " ")
	}
	if staying := v.Staying(run); len(staying) > 0 {
		text += "; " + strings.Join(staying, ", ")
	}
	if !noTurnGranted(run) {
		return text
	}

	// Explain why no member had a turn.
	if !isRollback {
		return text + "; it was already running there, nothing was replaced"
	}
	if v.Fleet && v.AnyRuns(run.From) {
		return text // the members that still run the release were skipped
	}
	return text + "; no member ran " + run.From + " by then" // they had already rolled back locally
}

// describeMissingMembers returns the clauses of a finished run's final message that name the failed, skipped and
// unreachable members, or "" if there are none.
func (v *View) describeMissingMembers() string {
	text := ""
	if wave := v.wave(); len(wave.Failed) > 0 {
		text += "; failed: " + list(failedMembers(wave), " ")
	}
	if v.Fleet {
		if skipped := v.describeSkipped(); skipped != "" {
			text += "; skipped: " + skipped
		}
	}

	// Name the members that became unreachable after their turns.
	down := v.unhealthyExcept("")
	if v.Fleet {
		down = slices.DeleteFunc(down, func(id string) bool { return !v.reachedTarget(id) })
	}
	if len(down) > 0 {
		text += "; no answer from " + nameMembers(down) + " now"
	}
	return text
}
