package decide

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A failure within Rollout.MaxFailures moves from Run.Turns to Wave.Failed, and the run continues. Any other failure
// stays in Run.Turns until the remaining turns have ended.

// maxFailureText is the number of bytes that the run keeps of a failure's text. Only the first MaxNamed failures keep
// any text.
const maxFailureText = 400

// handleFailedTurn returns the coordinator's step for a failed turn. It schedules a second turn, tolerates the failure,
// or fails the run once the other turns have ended. text begins with the member's ID.
func (v *View) handleFailedTurn(turn tracking.Turn, reason, text string) Step {
	if v.mayDefer(turn, 0) {
		return v.deferTurn(turn)
	}

	textWithoutID := strings.TrimPrefix(text, turn.Member+" ")
	if v.tolerates(turn, reason) {
		step := v.tolerate(runstate.Failure{Member: turn.Member, Reason: reason, Text: textWithoutID})
		v.endInWave(&step.Run)
		return step
	}

	othersActive := slices.ContainsFunc(v.Run.Turns, func(other tracking.Turn) bool {
		return other.Member != turn.Member && other.State != tracking.TurnFailed
	})
	if !othersActive {
		return v.FailRun(v.Draft(), turn.Member, reason, text+v.failureLimitSuffix())
	}

	// Keep the failure in its turn until the others have ended.
	if turn.State != tracking.TurnFailed {
		return v.FailTurn(turn, reason, textWithoutID)
	}
	return Step{}
}

// tolerates reports whether the run goes on after turn has failed for reason.
func (v *View) tolerates(turn tracking.Turn, reason string) bool {
	if v.CurrentWave().Number <= 1 {
		return false // a failed canary always aborts the run
	}
	if !v.belowMaxFailures() {
		return false
	}
	if turn.Budget == 0 {
		return false // the member was excluded during its turn
	}
	if reason == reasons.NoWayBack || reason == reasons.LeaderFailed {
		return false // the member still runs the faulty release
	}
	return v.Rules().toleratesFailure(turn.Member, reason)
}

// belowMaxFailures reports whether the run can tolerate another failed member.
func (v *View) belowMaxFailures() bool { return len(v.CurrentWave().Failed) < v.rollout().MaxFailures }

// failureLimitSuffix returns a clause for a failure message that explains why --max-failures does not cover the
// failure. It returns "" if the run tolerates no failures, or if the limit is not the cause.
func (v *View) failureLimitSuffix() string {
	maxFailures := v.rollout().MaxFailures
	switch {
	case maxFailures == 0:
		return ""
	case v.CurrentWave().Number <= 1:
		return "; a failed canary always aborts the run"
	case !v.belowMaxFailures():
		return fmt.Sprintf("; that is more than max-failures %d allows", maxFailures)
	}
	return ""
}

// tolerate returns the step that records failure, and continues the run without its member.
func (v *View) tolerate(failure runstate.Failure) Step {
	text := fmt.Sprintf("failure %d of %d tolerated; the run goes on without it: %s",
		len(v.CurrentWave().Failed)+1, v.rollout().MaxFailures, failure.Text)

	step := v.dropTurn(failure.Member, "member.tolerated", text)
	v.noteFailure(&step.Run, failure)
	return step
}

// noteFailure adds failure to the failures of run, which is a draft.
func (v *View) noteFailure(run *runstate.Run, failure runstate.Failure) {
	run.Wave.Of = run.ID

	// Drop or truncate the text, to keep the record small.
	if len(run.Wave.Failed) >= MaxNamed {
		failure.Text = ""
	} else {
		truncated := failure.Text[:min(len(failure.Text), maxFailureText)]
		failure.Text = strings.ToValidUTF8(truncated, "")
	}

	run.Wave.Failed = append(slices.Clip(run.Wave.Failed), failure)
}

// ToleratedFailure returns the tolerated failure of member in this run, or nil if there is none.
func (v *View) ToleratedFailure(member string) *runstate.Failure {
	failed := v.CurrentWave().Failed
	for i := range failed {
		if failed[i].Member == member {
			return &failed[i]
		}
	}
	return nil
}

// FailedMembers returns the IDs of the members in w.Failed.
func FailedMembers(w runstate.Wave) (ids []string) {
	for _, f := range w.Failed {
		ids = append(ids, f.Member)
	}
	return ids
}

// InTurnOrFailed returns the set of members that cannot be granted a turn, because they have one or have failed.
func (v *View) InTurnOrFailed() map[string]bool {
	ids := map[string]bool{}
	for _, t := range v.Run.Turns {
		ids[t.Member] = true
	}
	for _, f := range v.CurrentWave().Failed {
		ids[f.Member] = true
	}
	return ids
}

// hasFatalFailure reports whether a failed turn will end the run once the other active turns have ended. A failure is
// not fatal if its member gets a second turn, or if MaxFailures covers it.
func (v *View) hasFatalFailure() bool {
	failures := len(v.CurrentWave().Failed)
	deferred := 0
	for _, turn := range v.Run.Turns {
		// A failure that is recorded already has been counted.
		if turn.State != tracking.TurnFailed || v.ToleratedFailure(turn.Member) != nil {
			continue
		}
		if v.mayDefer(turn, deferred) {
			deferred++
			continue
		}

		failures++
		if failures > v.rollout().MaxFailures || !v.tolerates(turn, turn.Reason) {
			return true
		}
	}
	return false
}

// noteOtherFailures adds the failed turns of run, except that of member, to run.Wave.Failed. It returns a clause that
// names all other failed members, or "" if there are none.
func (v *View) noteOtherFailures(run *runstate.Run, member string) string {
	for _, turn := range run.Turns {
		otherFailed := turn.State == tracking.TurnFailed && turn.Member != member
		if otherFailed && v.ToleratedFailure(turn.Member) == nil {
			v.noteFailure(run, runstate.Failure{Member: turn.Member, Reason: turn.Reason, Text: turn.Text})
		}
	}

	others := slices.DeleteFunc(FailedMembers(run.Wave), func(id string) bool { return id == member })
	if len(others) == 0 {
		return ""
	}
	return "; also failed: " + ListNames(others, " ")
}
