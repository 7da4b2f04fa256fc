package decide

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// A failure within Rollout.MaxFailures moves from the turns to Wave.Failed, and the run goes on. Any other stays
// among the turns until the others have ended. So a leader of an earlier version, which knows no budget, finds it
// there and ends the run.

// maxFailureText is how many bytes of the text of a failure the run keeps, for the first maxNamed of them.
const maxFailureText = 400

// handleFailedTurn is the step for the turn t, which has failed; text begins with its member.
func (v View) handleFailedTurn(t tracking.Turn, reason, text string) Step {
	own := strings.TrimPrefix(text, t.Member+" ")
	switch {
	case v.failure(t.Member) != nil: // a leader of an earlier version has granted it again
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

// tolerates reports whether the run goes on after the turn t has failed for reason.
func (v View) tolerates(t tracking.Turn, reason string) bool {
	switch {
	case v.wave().Number <= 1, !v.belowMaxFailures(), t.Budget == 0:
		return false
	case reason == reasons.NoWayBack, reason == reasons.LeaderFailed: // it stays on the release
		return false
	case !v.Fleet && v.reverted(t.Member) != nil:
		return false
	case reason == reasons.MemberTimeout, reason == reasons.RemovedByTheCluster: // nobody knows what it may still do
		return v.Fleet
	}
	return true
}

func (v View) belowMaxFailures() bool { return len(v.wave().Failed) < v.rollout().MaxFailures }

// failureLimitSuffix ends the text of a failure with why max-failures does not cover it. It is "" if the run allows no
// failure, or if the budget is not the reason.
func (v View) failureLimitSuffix() string {
	switch most := v.rollout().MaxFailures; {
	case most == 0:
	case v.wave().Number <= 1:
		return "; a failed canary always aborts the run"
	case !v.belowMaxFailures():
		return fmt.Sprintf("; that is more than max-failures %d allows", most)
	}
	return ""
}

// tolerate returns the swap after which the run goes on without the member of f.
func (v View) tolerate(f tracking.Failure) Step {
	text := fmt.Sprintf("failure %d of %d tolerated; the run goes on without it: %s",
		len(v.wave().Failed)+1, v.rollout().MaxFailures, f.Text)
	s := v.dropTurn(f.Member, "member.tolerated", text)
	v.noteFailure(&s.Run, f)
	return s
}

// noteFailure adds f to the failures of r, which is a draft of the run.
func (v View) noteFailure(r *tracking.Run, f tracking.Failure) {
	if r.Wave.Of != r.ID {
		r.Wave = v.wave()
	}
	if f.Text = strings.ToValidUTF8(f.Text[:min(len(f.Text), maxFailureText)], ""); len(r.Wave.Failed) >= maxNamed {
		f.Text = ""
	}
	r.Wave.Failed = append(slices.Clip(r.Wave.Failed), f)
}

// failure returns that of member, if the run has gone on after it; nil otherwise.
func (v View) failure(member string) *tracking.Failure {
	failed := v.wave().Failed
	if i := slices.IndexFunc(failed, func(f tracking.Failure) bool { return f.Member == member }); i >= 0 {
		return &failed[i]
	}
	return nil
}

// failedMembers returns the members of the failures of w.
func failedMembers(w tracking.Wave) (ids []string) {
	for _, f := range w.Failed {
		ids = append(ids, f.Member)
	}
	return ids
}

// inTurnOrFailed returns the members that get no grant because they have a turn, or have failed.
func (v View) inTurnOrFailed() map[string]bool {
	ids := map[string]bool{}
	for _, t := range v.Run.Turns {
		ids[t.Member] = true
	}
	for _, f := range v.wave().Failed {
		ids[f.Member] = true
	}
	return ids
}

// hasFatalFailure reports whether a failure is going to end the run, once the turns in flight have ended.
func (v View) hasFatalFailure() bool {
	failures, deferred := len(v.wave().Failed), 0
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

// noteOtherFailures adds the failed turns of r, but for that of member, to its failures. It returns the end of a
// sentence that names all of them; "" if there are none.
func (v View) noteOtherFailures(r *tracking.Run, member string) string {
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
