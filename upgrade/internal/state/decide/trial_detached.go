package decide

import (
	"cmp"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A run may end, or a member be removed, while a binary is on trial. That does not accept the binary. The run's final
// message names the member, which finishes the detached trial on its own. The first of these events ends it:
//
//	the binary is healthy for MinHealthy             it is accepted; only this moves the floor and the latch
//	the guard finds that it has failed               it is rolled back
//	a rollback begins that this member can follow    the member gets a turn like any other
//	its time is up, and there is no previous binary  it stays, so that a fix can be installed
//
// If a rollback ends the trial, and is then cancelled or fails at another member, the binary stays.
//
// The guard's rollback is a restart that passes no gate, so no turn may be active beside it. The member therefore
// withholds its checks for any new run, and the coordinator grants no turn before it has the checks of all members that
// are not excluded. A commit is refused meanwhile.

// A Trial is the state of the local binary's trial after that trial has outlived its turn.
type Trial struct {
	Passed     bool      // the binary has been continuously healthy for MinHealthy
	Stays      bool      // the trial has timed out, and a rollback is not possible
	RollbackAt time.Time // when the binary is rolled back unless it is healthy; zero if unknown

	// Checked is the unreported result of this process's checks for the current run, or nil.
	Checked *runstate.Checked
}

// LostTurn reports whether no coordinator will accept the local binary, because the member has no turn in a run in
// progress, or was removed from the cluster. A member whose new binary is still on trial must then decide the trial on
// its own.
func (v *View) LostTurn() bool {
	turn := v.Run.Turn(v.Self)
	if v.Run.Status != tracking.Working || turn == nil {
		return true
	}
	if turn.State == tracking.TurnFailed && v.InWaves() {
		return true // the run may continue without this member
	}

	// An empty membership is not evidence of a removal.
	_, isMember := v.MemberOf(v.Self)
	return !isMember && len(v.Members) > 0
}

// Verdict returns the step that ends a trial which no coordinator judges any more, or the zero Step if it continues. A
// binary that has stayed healthy is accepted. One that has timed out and cannot be rolled back (Stays) keeps running
// without being accepted.
func (t Trial) Verdict() Step {
	switch {
	case t.Passed:
		return Step{Do: ActAccept}
	case t.Stays:
		return Step{Do: ActEndTrial}
	}
	return Step{}
}

// TrialBoot returns the value for Report.OnTrial: the ID of this process if its binary is on trial, and otherwise "".
// Unlike a flag, the ID lets readers ignore a value left by an earlier process.
func (v *View) TrialBoot() string {
	if v.Local.OnTrial {
		return v.Boot
	}
	return ""
}

// Withholds reports whether the local member, if on trial, must not report that it has passed its checks for run. The
// report would let the coordinator grant a turn while this member may still roll back.
func (v *View) Withholds(run string) bool {
	grantsTurns := v.Run.Status == tracking.Working && v.Run.Wish != tracking.Cancel
	return run == v.Run.ID && grantsTurns && v.Run.Turn(v.Self) == nil
}

// withholdCheck returns the step that a member takes in place of reporting its checks, while it is still on trial from
// an earlier run. The new run must wait for that trial, unless it is a rollback that replaces the binary on trial.
func (v *View) withholdCheck(trial Trial) Step {
	if v.Run.Wish == tracking.Cancel {
		return Step{}
	}

	// A rollback ends the trial once the checks show that it replaces this binary.
	if v.Run.Kind == tracking.KindRollback {
		switch {
		case trial.Checked == nil:
			return Step{Do: ActCheck}
		case trial.Checked.Text != "": // a check has failed: reporting that fails the run, and the trial goes on
			return Step{Do: ActReport}
		case trial.Checked.Target != v.Local.Digest:
			return Step{Do: ActEndTrial}
		}
	}

	return v.waitForOwnTrial(trial)
}

// waitForOwnTrial returns the step of a member that is not ready for the run, because its earlier trial goes on.
func (v *View) waitForOwnTrial(trial Trial) Step {
	if v.Rules().SkipsMembers() {
		return Step{} // a fleet continues without this member
	}
	if v.Run.Waiting != nil {
		return Step{} // do not replace another reason, whose author would only write it again
	}

	// Record the wait here, because only this member knows its deadline.
	wait := trialWait(v.Self, v.Local.Version)
	if !trial.RollbackAt.IsZero() {
		wait.Until = trial.RollbackAt
		wait.Owner = RollbackDeadlineText("")
	}
	return v.recordWait(wait)
}

// trialWait returns the wait reason for a member that is still on trial with version from an earlier run.
func trialWait(member, version string) *tracking.Waiting {
	return &tracking.Waiting{
		Reason: reasons.OnTrial,
		Member: member,
		Message: fmt.Sprintf("%s is still on trial with %s from an earlier run, and may restart automatically; "+
			"no member is upgraded until the trial ends", member, version),
		Do: "nothing; the run continues when that binary passes its trial or is rolled back",
	}
}

// waitsForTrialOf reports whether the run's recorded wait reason is the trial of member.
func (v *View) waitsForTrialOf(member string) bool {
	w := v.Run.Waiting
	return w != nil && w.Reason == reasons.OnTrial && w.Member == member
}

// OnTrial reports whether the binary of member is on trial, according to its current process.
func (v *View) OnTrial(member string) bool {
	if member == v.Self {
		return v.Local.OnTrial
	}
	r := v.Reports[member]
	return r.OnTrial != "" && r.OnTrial == r.Boot
}

// stillOnTrial returns sentences for the run's final message that name the members still on trial, or "" if there are
// none. Each begins with ". ".
func (v *View) stillOnTrial() string {
	text := ""
	count := 0
	mention := func(member, verb string) {
		count++
		if count <= maxTrialsNamed {
			text += fmt.Sprintf(". At the end of the run %s %s on trial, which ends automatically", member, verb)
		}
	}

	// Members without a turn may be on trial from an earlier run.
	for _, m := range v.Members {
		if id := string(m.ID); v.OnTrial(id) && v.Run.Turn(id) == nil {
			mention(id, "is still")
		}
	}

	for _, turn := range v.Run.Turns {
		if verb := v.trialVerbOfTurn(turn); verb != "" {
			mention(turn.Member, verb)
		}
	}

	if count > maxTrialsNamed {
		text += fmt.Sprintf(". The same may apply to %d more", count-maxTrialsNamed)
	}
	return text
}

// trialVerbOfTurn returns how the run's final message states that the member of turn is on trial: "is still" or
// "may be". It returns "" if the message does not mention the member.
func (v *View) trialVerbOfTurn(turn tracking.Turn) string {
	_, isMember := v.MemberOf(turn.Member)
	leftFleet := !isMember && v.Rules().SkipsMembers()
	if turn.State == tracking.TurnFailed || leftFleet {
		return ""
	}

	rejoining := turn.State == tracking.Rejoining
	switch {
	case v.OnTrial(turn.Member):
		return "is still"
	case rejoining && !isMember: // it was removed during its trial
		return "is still"
	case turn.State == tracking.Restarting: // it has not returned from its restart
		return "may be"
	case rejoining && v.Reports[turn.Member].Boot != turn.NewBoot: // its new process has not reported yet
		return "may be"
	}
	return ""
}

// maxTrialsNamed is the number of members on trial that a run's final message names.
const maxTrialsNamed = 3

// RollbackDeadlineText describes what happens at the deadline of a trial. from is the previous version, or "" if that
// is unknown.
func RollbackDeadlineText(from string) string {
	return "when " + cmp.Or(from, "the previous version") + " is restored, unless the new version is healthy"
}
