package decide

import (
	"reflect"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A Step is the output of [Next]: one action for the caller to perform. The zero Step means that there is nothing to do
// until the record changes.
type Step struct {
	// Do is the action to perform.
	Do action
	// Run is the new value of the run, for ActSwap and ActRestartSwap.
	Run runstate.Run
	// To is the ID of the next leader, for ActTransferLeadership.
	To string
	// Wait is the time after which to call Next again even if nothing has changed, or 0 if that is unnecessary. For
	// ActUndrain, it is the delay before the next restart request.
	Wait time.Duration
}

// An action is the kind of work that a Step requests.
type action string

const (
	ActNothing   action = ""       // wait for a change, or for Step.Wait
	ActSwap      action = "swap"   // write Step.Run to the record, by compare-and-swap
	ActReport    action = "report" // write this member's report
	ActWritePlan action = "freeze" // write the plan of the run that has just started

	// The actions of an upgrade, in their usual order.
	ActFetchRelease       action = "hold"      // fetch and verify the release
	ActCheck              action = "check"     // check the prerequisites, probe the new binary, and report the result
	ActPrepare            action = "prepare"   // update the journal, and write the new binary next to the old one
	ActTransferLeadership action = "hand-over" // transfer leadership to Step.To
	ActRequestRestart     action = "ask"       // drain clients, and request permission to restart
	ActUndrain            action = "let-in"    // serve clients again, because the restart is delayed
	ActInstallAndRestart  action = "leave"     // stop the application, install the new binary, and restart

	// The actions after a turn or a run.
	ActCleanUp        action = "tidy"      // undo the drain, discard a prepared binary, and close the journal
	ActSweep          action = "sweep"     // delete stored archives that the record no longer refers to
	ActDeletePrevious action = "forget"    // after a commit, delete the previous binary and notify the application
	ActAccept         action = "accept"    // accept a binary whose trial has outlived its turn
	ActEndTrial       action = "end-trial" // end such a trial without accepting the binary

	// The actions of a fleet member.
	ActCatchUp        action = "catch-up" // install the fleet's target version, without a run
	ActForbidRollback action = "shut"     // forbid a rollback, since the previous binary cannot read the shared data
	ActAllowRollback  action = "reopen"   // allow it again, after the schema was declared unchanged

	// The actions of a rolling restart, which also uses ActTransferLeadership.
	ActRestartSwap    action = "restart-swap"    // write Step.Run
	ActRestartAsk     action = "restart-ask"     // drain clients, and request permission to restart or to be stopped
	ActRestartUndrain action = "restart-undrain" // serve clients again
	ActRestart        action = "restart"         // stop the application, and restart
)

// writeRun returns the step that replaces the run in the record with r.
func writeRun(r runstate.Run) Step { return Step{Do: ActSwap, Run: r} }

// Draft returns a copy of the run for a step to modify. Turns and Log are cloned, and Waiting is cleared.
func (v *View) Draft() runstate.Run {
	r := v.Run
	r.Turns = slices.Clone(r.Turns)
	r.Log = slices.Clone(r.Log)
	r.Waiting = nil
	return r
}

// TurnStep returns the step that moves the turn of member to state, and adds text to the transcript. If edit is not
// nil, it makes further changes to the turn.
func (v *View) TurnStep(member string, state tracking.State, text string, edit func(*tracking.Turn)) Step {
	run := v.Draft()
	turn := run.Turn(member)
	turn.State = state
	turn.Since = v.Now
	turn.Text = text
	turn.Reason = ""
	turn.Waiting = nil
	if edit != nil {
		edit(turn)
	}

	run.LastMember = member
	run.LastAddr = turn.Addr
	run.LastState = text
	run.Add(v.Now, member, "member."+string(state), text)
	return writeRun(run)
}

// dropTurn returns the step that removes the turn of member, and adds a transcript line of type typ.
func (v *View) dropTurn(member, typ, text string) Step {
	r := v.Draft()
	r.Turns = slices.DeleteFunc(r.Turns, func(t tracking.Turn) bool { return t.Member == member })
	r.LastState = text
	r.Add(v.Now, member, typ, text)
	return writeRun(r)
}

// FailTurn returns the step that marks the turn t as failed.
func (v *View) FailTurn(t tracking.Turn, reason, text string) Step {
	return v.TurnStep(t.Member, tracking.TurnFailed, text, func(n *tracking.Turn) { n.Reason = reason })
}

// Changes reports whether r differs from v.Run in a way that can affect a decision. It ignores the transcript, and the
// texts and times of turns: a member that wrote the run only to update those would do so again after every read,
// forever.
func (v *View) Changes(r runstate.Run) bool {
	return !reflect.DeepEqual(essentials(v.Run), essentials(r))
}

// essentials returns r without the purely informational fields, for comparing runs.
func essentials(r runstate.Run) runstate.Run {
	r.Format = 0
	r.Rev = 0
	r.Lines = 0
	r.Log = nil
	r.LastMember = ""
	r.LastAddr = ""
	r.LastState = ""
	r.Fleet.Trail = nil

	// Rebuild the turns, because the caller's run shares them.
	turns := r.Turns
	r.Turns = nil
	for _, t := range turns {
		t.Since = time.Time{}
		t.Text = ""
		t.Addr = ""
		r.Turns = append(r.Turns, t)
	}
	return r
}
