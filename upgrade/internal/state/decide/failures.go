package decide

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// A failure within Rollout.MaxFailures moves from Run.Turns to Wave.Failed, and the run continues. Any other failure
// stays in Run.Turns until the remaining turns have ended. A leader with an older library version, which ignores
// MaxFailures, therefore finds it there and ends the run.

// maxFailureText is the number of bytes that the run keeps of a failure's text. Only the first maxNamed failures keep
// any text.
const maxFailureText = 400

// handleFailedTurn returns the coordinator's step for the failed turn t. It schedules a second turn, tolerates the
// failure, or fails the run once the other turns have ended. text begins with the member's ID.
func (v *View) handleFailedTurn(t tracking.Turn, reason, text string) Step {
	own := strings.TrimPrefix(text, t.Member+" ")
	switch {
	case v.failure(t.Member) != nil: // an older leader granted the failed member another turn
		return v.dropTurn(t.Member, "member.revoked", "turn revoked: it has failed before")
	case v.mayDefer(t, 0):
		return v.deferTurn(t)
	case v.tolerates(t, reason):
		s := v.tolerate(tracking.Failure{Member: t.Member, Reason: reason, Text: own})
		v.endInWave(&s.Run)
		return s
	case !slices.ContainsFunc(v.Run.Turns, func(o tracking.Turn) bool { return o.Member != t.Member && o.State != tracking.TurnFailed }):
		return v.FailRun(v.Draft(), t.Member, reason, text+v.failureLimitSuffix())
	case t.State == tracking.TurnFailed:
		return Step{}
	}
	return v.FailTurn(t, reason, own)
}

// tolerates reports whether the run goes on after the turn t has failed for reason. That requires room under
// MaxFailures. It never does after a failed canary (first wave), for a member that was excluded during its turn (Budget
// 0), or outside fleets for one that lost its new binary after acceptance.
func (v *View) tolerates(t tracking.Turn, reason string) bool {
	switch {
	case v.wave().Number <= 1, !v.belowMaxFailures(), t.Budget == 0:
		return false
	case reason == reasons.NoWayBack, reason == reasons.LeaderFailed: // the member still runs the faulty release
		return false
	case !v.Fleet && v.reverted(t.Member) != nil:
		return false
	case reason == reasons.MemberTimeout, reason == reasons.RemovedByTheCluster: // the member might still restart
		return v.Fleet
	}
	return true
}

// belowMaxFailures reports whether the run can tolerate another failed member.
func (v *View) belowMaxFailures() bool { return len(v.wave().Failed) < v.rollout().MaxFailures }

// failureLimitSuffix returns a clause for a failure message that explains why --max-failures does not cover the
// failure. It returns "" if the run tolerates no failures, or if the limit is not the cause.
func (v *View) failureLimitSuffix() string {
	switch most := v.rollout().MaxFailures; {
	case most == 0:
	case v.wave().Number <= 1:
		return "; a failed canary always aborts the run"
	case !v.belowMaxFailures():
		return fmt.Sprintf("; that is more than max-failures %d allows", most)
	}
	return ""
}

// tolerate returns the step that records the failure f, and continues the run without its member.
func (v *View) tolerate(f tracking.Failure) Step {
	text := fmt.Sprintf("failure %d of %d tolerated; the run goes on without it: %s",
		len(v.wave().Failed)+1, v.rollout().MaxFailures, f.Text)
	s := v.dropTurn(f.Member, "member.tolerated", text)
	v.noteFailure(&s.Run, f)
	return s
}

// noteFailure adds f to the failures of r, which is a draft of the run. It truncates or drops the text to keep the
// record small.
func (v *View) noteFailure(r *tracking.Run, f tracking.Failure) {
	if r.Wave.Of != r.ID {
		r.Wave = v.wave()
	}
	f.Text = strings.ToValidUTF8(f.Text[:min(len(f.Text), maxFailureText)], "")
	if len(r.Wave.Failed) >= maxNamed {
		f.Text = ""
	}
	r.Wave.Failed = append(slices.Clip(r.Wave.Failed), f)
}

// failure returns the tolerated failure of member in this run, or nil if there is none.
func (v *View) failure(member string) *tracking.Failure {
	failed := v.wave().Failed
	if i := slices.IndexFunc(failed, func(f tracking.Failure) bool { return f.Member == member }); i >= 0 {
		return &failed[i]
	}
	return nil
}

// failedMembers returns the IDs of the members in w.Failed.
func failedMembers(w tracking.Wave) (ids []string) {
	for _, f := range w.Failed {
		ids = append(ids, f.Member)
	}
	return ids
}

// inTurnOrFailed returns the set of members that cannot be granted a turn, because they have one or have failed.
func (v *View) inTurnOrFailed() map[string]bool {
	ids := map[string]bool{}
	for _, t := range v.Run.Turns {
		ids[t.Member] = true
	}
	for _, f := range v.wave().Failed {
		ids[f.Member] = true
	}
	return ids
}

// hasFatalFailure reports whether a failed turn will end the run once the other active turns have ended. A failure is
// not fatal if its member gets a second turn, or if MaxFailures covers it.
func (v *View) hasFatalFailure() bool {
	failures := len(v.wave().Failed)
	deferred := 0
	for _, t := range v.Run.Turns {
		if t.State != tracking.TurnFailed || v.failure(t.Member) != nil {
			continue
		}
		if v.mayDefer(t, deferred) {
			deferred++
			continue
		}
		if failures++; failures > v.rollout().MaxFailures || !v.tolerates(t, t.Reason) {
			return true
		}
	}
	return false
}

// noteOtherFailures adds the failed turns of r, except that of member, to r.Wave.Failed. It returns a clause that names
// all other failed members, or "" if there are none.
func (v *View) noteOtherFailures(r *tracking.Run, member string) string {
	for _, t := range r.Turns {
		if t.State == tracking.TurnFailed && t.Member != member && v.failure(t.Member) == nil {
			v.noteFailure(r, tracking.Failure{Member: t.Member, Reason: t.Reason, Text: t.Text})
		}
	}
	ids := slices.DeleteFunc(failedMembers(r.Wave), func(id string) bool { return id == member })
	if r.Wave.Of != r.ID || len(ids) == 0 {
		return ""
	}
	return "; also failed: " + list(ids, " ")
}
