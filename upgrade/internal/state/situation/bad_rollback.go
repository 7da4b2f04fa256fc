package situation

import (
	"cmp"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// This file has the advice for a rollback whose target turns out to be bad, and for a fix that is.

// AwaitsVerdict reports whether a rollback has finished, and requests have only failed on some member so far.
func AwaitsVerdict(s *api.Status) bool {
	a := analysis(s)
	return IsRollback(s.Run) && Finished(s) && a.Alarm == "" && a.Evidence.Verdict == tracking.VerdictPending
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
	return "Either " + to + " loses writes of " + from + ", or it has healed a wrong state. Until that member takes a " +
		"snapshot, " + from + " can rebuild its state from the log"
}

// whileRollbackHeld adds the steps for a rollback that an alarm has paused.
func (p *plan) whileRollbackHeld() {
	from := p.Run.From
	to := p.Run.To
	p.rollBackTo(from, "undo the rollback, and return to "+from)

	text := "roll the others back too, if " + to + " is not at fault"
	if replicasDiffer(&p.Status) {
		text = "roll the others back too, if the state of " + to + " is the right one"
	}

	const stop = "stop here, to install a fixed release; changes no member"
	hasCommand := slices.ContainsFunc(p.all, func(s Step) bool { return len(s.Command) > 0 })
	p.add(!hasCommand, stop, "cancel") // resuming may cost data, so it never comes first
	p.add(true, text, "resume")
	p.add(true, stop, "cancel")
}

// targetIsBad reports whether the run is a rollback whose target has raised an alarm, or could not stay up.
func targetIsBad(s *api.Status) bool {
	return IsRollback(s.Run) && (AlarmOn(Alarms(s), s.Run.To) || value(s.Run.Reason) == reasons.PutBack)
}

// leaveBadVersion adds the step that ends on a healthy version, if the default rollback target is none.
func (p *plan) leaveBadVersion() {
	s := &p.Status
	good := cmp.Or(s.Rollback, &api.StatusRollback{}).LastGood
	switch {
	case good != "" && good != Target(s) && len(Alarms(s)) > 0:
		p.rollBackTo(good, "roll back to "+good+", the last good release")
	case !targetIsBad(s), good != "":
	case s.Run.Troubled, s.Fleet == nil && !allHave(s, s.Run.From):
		p.add(AlarmOn(Alarms(s), s.Run.To), "install a fixed release", p.install()...)
	case s.Versions[s.Run.To] > 0, s.Fleet != nil && Finished(s):
		p.rollBackTo(s.Run.From, "undo the rollback, and return to "+s.Run.From)
	case !Idle(*s):
		p.add(AlarmOn(Alarms(s), s.Run.To), "stay on "+s.Run.From+", and dismiss the rollback", "unstage")
	}
}

// allHave reports whether every member runs version, or has it as its previous binary.
func allHave(s *api.Status, version string) bool {
	return !slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
		return m.Version != version && value(m.Previous) != version && !Excluded(s, &m)
	})
}

// offerLastGood adds the rollback to the last good release, while its replacement has yet to prove healthy.
func (p *plan) offerLastGood() {
	good := cmp.Or(p.Rollback, &api.StatusRollback{}).LastGood
	if good != Target(&p.Status) {
		p.rollBackTo(good, "if needed, roll back to "+good+", the last good release")
	}
}

// rollBackTo adds a rollback that names its target, if the server has that version and it is advisable.
func (p *plan) rollBackTo(version, text string) {
	kept := p.Rollback != nil && (p.Rollback.To == version || slices.Contains(p.Rollback.ByName, version))
	command := slices.Concat([]string{"rollback", "--to", version}, options(&p.Status, nil))
	p.add(kept && p.advisable(version), text, command...)
}
