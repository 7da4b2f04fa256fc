package decide

import (
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// finish returns the step that ends the run with a summary, once no member is due and the active turns have ended. done
// is the number of members that have the release. If that is zero and a member has failed, the run fails.
func (v *View) finish(done int) Step {
	if len(v.Run.Turns) > 0 {
		return Step{}
	}
	if failed := v.CurrentWave().Failed; done == 0 && len(failed) > 0 {
		first := failed[0]
		return v.FailRun(v.Draft(), first.Member, first.Reason, first.Member+" "+first.Text)
	}

	run := v.Draft()
	run.Status = tracking.Finished
	run.Phase = ""
	run.Ended = v.Now
	run.Wave.Next = nil
	run.Archive.Version = v.RunVersion()
	v.Rules().setTarget(&run)
	run.Ran = v.historyWith(run.Archive.Version)

	run.LastState = "done"
	run.FinalState = v.describeFinishedRun(&run) + v.describeMissingMembers()
	run.Add(v.Now, "", "run.finished", run.FinalState)
	return writeRun(run)
}

// describeFinishedRun returns the part of the final message that states what the finished run has installed, and where.
func (v *View) describeFinishedRun(run *runstate.Run) string {
	isRollback := run.Kind == tracking.KindRollback
	members := NamesOrCount(MemberIDsWhere(v.Participants(), v.Finished))
	took := FormatDuration(v.Now.Sub(run.Started))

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
	if !NoTurnGranted(run) {
		return text
	}

	// Explain why no member had a turn.
	if !isRollback {
		return text + "; it was already running there, nothing was replaced"
	}
	if v.Rules().SkipsMembers() && v.AnyRuns(run.From) {
		return text // the members that still run the release were skipped
	}
	return text + "; no member ran " + run.From + " by then" // they had already rolled back locally
}

// describeMissingMembers returns the clauses of a finished run's final message that name the failed, skipped and
// unreachable members, or "" if there are none.
func (v *View) describeMissingMembers() string {
	text := ""
	if wave := v.CurrentWave(); len(wave.Failed) > 0 {
		text += "; failed: " + ListNames(FailedMembers(wave), " ")
	}
	return text + v.Rules().describeAbsent()
}

// describeUnreachable returns the clause of a finished run's final message that names the members in down, which became
// unreachable after their turns, or "" if there are none.
func describeUnreachable(down []string) string {
	if len(down) == 0 {
		return ""
	}
	return "; no answer from " + NameMembers(down) + " now"
}

// FailRun returns the step that ends the run as failed or cancelled, with a summary of the members' versions and advice
// for the operator. run is a draft, and member is the member at fault, if any.
func (v *View) FailRun(run runstate.Run, member, reason, text string) Step {
	remedy := v.remedyFor(member, reason)

	// A cancelled run can fail for another reason. The record keeps that reason, because it shows whether a member may
	// still restart. Only the text mentions the cancellation.
	if run.Wish == tracking.Cancel && reason != reasons.Cancelled {
		text = "cancelled" + By(run.CancelledBy) + "; " + text
		remedy = "" // the advice would not apply, because a cancelled run's archive is removed at once
	}

	// Collect the rest of the message while the draft still has its turns. This also records the other failures in
	// the draft, and queues a rollback if the release has failed as the leader.
	trials := v.stillOnTrial()
	otherFailures := v.noteOtherFailures(&run, member)
	leaderRollback := v.undoFailedLeader(&run)

	run.Status = tracking.Failed
	run.Phase = ""
	run.Reason = reason
	run.FailedMember = member
	run.Ended = v.Now
	run.Turns = nil
	run.Waiting = nil
	run.Wave.Next = nil
	run.LastState = text

	summary := fmt.Sprintf("%s%s%s%s. Now: %s.", text, otherFailures, leaderRollback, trials, v.describeVersions())
	if run.Wish != tracking.Cancel && reason != reasons.Cancelled {
		summary = "failed: " + summary
	}
	if remedy != "" {
		summary += " Next: " + remedy + "."
	}
	run.FinalState = summary
	run.Add(v.Now, member, "run.failed", summary)
	return writeRun(run)
}

// Tombstone returns the step that marks the run as removed by who. Its result and transcript remain readable.
func (v *View) Tombstone(who string) Step {
	run := v.Draft()
	run.Archive.Version = v.RunVersion()

	what := fmt.Sprintf("archive of %s and the record", Title(run.Archive))
	if run.Kind == tracking.KindRollback {
		what = "the record of the rollback to " + Title(run.Archive)
	}
	run.Add(v.Now, "", "run.removed", fmt.Sprintf("removed%s: %s. Now: %s", By(who), what, v.describeVersions()))

	run.Status = tracking.None
	run.Wish = tracking.Go
	run.Phase = ""
	run.Turns = nil
	run.Removed = v.Now
	run.Archive = runstate.Archive{Product: run.Archive.Product, Version: run.Archive.Version}
	run.Back = runstate.Back{}
	return writeRun(run)
}
