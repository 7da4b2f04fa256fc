package decide

import (
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file has what both kinds of [Rules] need to choose the member that goes next.

// Finished reports whether member is done with this run: it had its turn, or
// runs the target already.
func (v *View) Finished(member string) bool {
	return v.isFinished(v.Reports[member])
}

// isFinished reports whether the member that wrote report has completed its turn in this run, or already runs the
// target binary.
func (v *View) isFinished(report runstate.Report) bool {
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

	timeout := v.Plan.Rules.MemberTimeout
	left := timeout - v.timeWaitedAtGate(wait.Gate)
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

// timeWaitedAtGate returns for how long the run has waited at gate, even if the reason has changed meanwhile. It
// returns 0 if the run does not wait there.
func (v *View) timeWaitedAtGate(gate string) time.Duration {
	if recorded := v.Run.Waiting; recorded != nil && recorded.Gate == gate {
		return v.Local.WaitedFor[""] // the age of the run's own wait
	}
	return 0
}

// NoTurnGranted reports whether no member has had a turn in r.
func NoTurnGranted(r *runstate.Run) bool { return len(r.Turns) == 0 && r.LastMember == "" }
