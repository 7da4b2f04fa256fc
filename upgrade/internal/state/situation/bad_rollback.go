package situation

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// This file has the advice for a rollback whose target turns out to be bad, and for a fix that is.

// AwaitsVerdict reports whether a rollback has finished, and requests have only failed on some member so far.
func AwaitsVerdict(s *api.Status) bool {
	if !IsRollback(s.Run) || !Finished(s) {
		return false
	}
	canary := analysis(s)
	return canary.Alarm == "" && canary.Evidence.Verdict == tracking.VerdictPending
}

// replicasDiffer reports whether the evidence of the analysis is the state of a replica.
func replicasDiffer(s *api.Status) bool {
	return slices.Contains(analysis(s).Evidence.Findings, finding.Replica)
}

// explainHold says what an operator has to decide about a rollback that an alarm holds.
func explainHold(s *api.Status) string {
	from := s.Run.From
	to := s.Run.To
	if !replicasDiffer(s) {
		return "The other members stay on " + from
	}
	return "Either " + to + " loses writes of " + from + ", or it has healed a wrong state. " +
		"If its state is on disk, and it only rejects entries that it already has, resume once. " +
		"Until that member takes a snapshot, " + from + " can rebuild its state from the log"
}

// whileRollbackHeld adds the steps for a rollback that an alarm has paused.
func (p *plan) whileRollbackHeld() {
	from := p.Run.From
	to := p.Run.To
	p.rollBackTo(from, "undo the rollback, and return to "+from)

	resumeText := "roll the others back too, if " + to + " is not at fault"
	if replicasDiffer(&p.Status) {
		resumeText = "roll the others back too, if the state of " + to + " is the right one"
	}
	const stopHere = "stop here, to install a fixed release; changes no binary"

	// Resuming may cost data, so it must not be the first command in the plan.
	hasCommand := slices.ContainsFunc(p.steps, func(s Step) bool { return len(s.Command) > 0 })
	if hasCommand {
		p.add(resumeText, "resume")
		p.add(stopHere, "cancel")
	} else {
		// rollBackTo has added no command, so cancel goes first.
		p.add(stopHere, "cancel")
		p.add(resumeText, "resume")
	}
}

// targetIsBad reports whether the run is a rollback whose target has raised an alarm, or could not stay up.
func targetIsBad(s *api.Status) bool {
	if !IsRollback(s.Run) {
		return false
	}
	return AlarmOn(s.Alarms, s.Run.To) || value(s.Run.Reason) == reasons.PutBack
}

// rollbackAbandoned reports whether a rollback was cancelled or dismissed halfway, and another would finish it.
func rollbackAbandoned(s *api.Status) bool {
	unfinished := IsRollback(s.Run) && Idle(*s) && s.Run.Reason != nil
	return unfinished && Target(s) == s.Run.To && anyRuns(s, s.Run.To) && anyRuns(s, s.Run.From)
}

// returnedFrom reports whether a member has undone its rollback to version.
func returnedFrom(s *api.Status, version string) bool {
	return slices.ContainsFunc(s.Members, func(member api.StatusMember) bool {
		return member.Bake != nil && member.Bake.Returned && member.Bake.Version == version
	})
}

// leaveBadVersion adds the step that ends on a healthy version, if the default rollback target is not healthy.
func (p *plan) leaveBadVersion() {
	status := &p.Status

	if good := RollbackOf(status).LastGood; good != "" {
		if good != Target(status) && len(status.Alarms) > 0 {
			p.rollBackTo(good, "roll back to "+good+", the last good release")
		}
		return
	}
	if targetIsBad(status) {
		p.leaveBadTarget()
	}
}

// leaveBadTarget adds the step that abandons a rollback whose target has failed.
func (p *plan) leaveBadTarget() {
	status := &p.Status
	rollback := status.Run
	targetHasAlarm := AlarmOn(status.Alarms, rollback.To)

	// The origin is the version that the rollback left (From). It is no way out if it was failing too (Troubled), or if
	// a member lacks it. A fleet reinstalls the binary on such members.
	originMissing := status.Fleet == nil && !allHave(status, rollback.From)
	if rollback.Troubled || originMissing {
		if targetHasAlarm {
			p.installFix()
		}
		return
	}

	// The origin is usable, so the operator can undo a rollback that has taken effect.
	targetRuns := status.Versions[rollback.To] > 0
	fleetRolledBack := status.Fleet != nil && Finished(status)
	if targetRuns || fleetRolledBack {
		p.rollBackTo(rollback.From, "undo the rollback, and return to "+rollback.From)
		return
	}

	// No member runs the target, so there is nothing to undo.
	if targetHasAlarm && !Idle(*status) {
		p.add("stay on "+rollback.From+", and dismiss the rollback", "unstage")
	}
}

// allHave reports whether every member runs version, or has it as its previous binary. Excluded members do not count.
func allHave(s *api.Status, version string) bool {
	for _, member := range s.Members {
		hasVersion := member.Version == version || value(member.Previous) == version
		if !hasVersion && !Excluded(s, &member) {
			return false
		}
	}
	return true
}

// offerLastGood adds the rollback to the last good release, while its replacement has yet to prove healthy.
func (p *plan) offerLastGood() {
	good := RollbackOf(&p.Status).LastGood
	if good != Target(&p.Status) {
		p.rollBackTo(good, "if needed, roll back to "+good+", the last good release")
	}
}

// rollBackTo adds a rollback that names its target, if all members can restore that version and it is advisable.
func (p *plan) rollBackTo(version, text string) {
	rollback := RollbackOf(&p.Status)
	available := slices.Contains(rollback.ByName, version) && !slices.Contains(rollback.Incomplete, version)
	if rollback.To == version {
		available = len(rollback.Cannot) == 0 || p.Fleet != nil
	}
	if !available || !p.advisable(version) {
		return
	}

	command := slices.Concat([]string{"rollback", "--to", version}, rollbackFlags(&p.Status, nil))
	p.addRollback(version, step(text, command...))
}
