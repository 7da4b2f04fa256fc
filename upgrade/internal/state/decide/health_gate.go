package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// healthGate accepts the restarted member of turn once its new process has been continuously healthy for MinHealthy.
// Until then, it records what the turn waits for. It fails the turn if the member runs the wrong binary.
func (v *View) healthGate(turn tracking.Turn) Step {
	if !v.HasRejoinReport(turn) {
		return Step{Wait: v.nextTurnDeadline()} // the new process has not reported its health yet
	}

	id := turn.Member
	if !v.Healthy(id) {
		return v.recordWait(&tracking.Waiting{
			Gate:    GateHealth,
			Reason:  reasons.NotBackYet,
			Member:  id,
			Message: id + " restarted, and then stopped answering",
			Do:      "look at the log of " + id,
		})
	}

	// The report must come from a new process that runs the binary of this turn.
	rejoin := v.Reports[id].Rejoin
	if rejoin.Boot == turn.OldBoot || rejoin.Program != turn.Digest {
		text := id + " restarted, but is not running the binary that this run installs"
		return v.handleFailedTurn(turn, reasons.WrongDigest, text)
	}
	if rejoin.Trouble != "" {
		return v.recordWait(&tracking.Waiting{
			Gate:    GateHealth,
			Reason:  rejoin.Reason,
			Member:  id,
			Message: id + " " + rejoin.Trouble,
			Do:      "look at the log of " + id,
		})
	}

	if wait := v.healthyTrialWait(turn, rejoin); wait != nil {
		return v.recordWait(wait)
	}

	step := v.TurnStep(id, tracking.Accepted, v.acceptanceText(id), nil)
	v.noteHealthy(&step.Run.Fleet)
	v.endInWave(&step.Run)
	return step
}

// healthyTrialWait returns why the trial in turn continues although its binary is healthy, or nil if it has passed.
func (v *View) healthyTrialWait(turn tracking.Turn, rejoin *runstate.Rejoin) *tracking.Waiting {
	id := turn.Member
	minHealthy := v.Plan.Rules.MinHealthy
	healthyFor := v.Local.HealthyFor[id]
	healthyLongEnough := healthyFor >= minHealthy

	// Canary analysis may prolong the trial. It is given as the wait reason if the member is a canary, if the analysis
	// says what it awaits, or if MinHealthy has passed.
	analyzing := !rejoin.AnalyzedUntil.IsZero()
	worthReporting := turn.Canary || rejoin.Awaits != "" || healthyLongEnough
	if analyzing && worthReporting {
		return analysisWait(turn, rejoin)
	}

	// The member reports Soaking until it has been healthy for MinHealthy by its own clock. The coordinator measures
	// healthyFor. If that is far past MinHealthy, a member that still reports Soaking may be stuck.
	overdue := healthyFor >= minHealthy+reportOverdue && !v.Rules().changesArriveLate()
	if rejoin.Soaking && overdue {
		return unconfirmedWait(id, "has not reported the end of its trial, and may be stuck")
	}

	// The trial continues until both the member and the coordinator have seen the binary healthy for long enough.
	if rejoin.Soaking || !healthyLongEnough {
		return &tracking.Waiting{
			Gate:    GateHealth,
			Reason:  reasons.Soaking,
			Member:  id,
			Message: id + " is on trial; it must pass its health checks for " + FormatDuration(minHealthy),
			Until:   v.Now.Add(minHealthy - healthyFor),
			Owner:   "when it is accepted, unless it fails",
			Do:      "nothing",
		}
	}

	// The member was just asked to confirm its progress, and did not.
	if why := v.Local.Unconfirmed[id]; why != "" {
		return unconfirmedWait(id, why)
	}
	return nil
}

// acceptanceText returns the transcript line for a member that has passed its trial, with any canary verdict.
func (v *View) acceptanceText(id string) string {
	const prefix = "accepted after passing its health checks for "

	result := v.AnalysisOf(id)
	if result == nil {
		return prefix + FormatDuration(v.Plan.Rules.MinHealthy)
	}

	// The analysis may have prolonged the trial.
	healthyFor := max(v.Plan.Rules.MinHealthy, v.Local.HealthyFor[id].Truncate(time.Second))
	text := prefix + FormatDuration(healthyFor)
	switch result.Verdict {
	case tracking.VerdictPending:
		return text
	case tracking.VerdictDegraded:
		return text + ", but " + result.Version + " " + result.Text
	}
	return text + "; " + result.Version + " " + result.Text
}

// HasRejoinReport reports whether the new process of the member of turn has reported its health for this attempt.
func (v *View) HasRejoinReport(turn tracking.Turn) bool {
	rejoin := v.Reports[turn.Member].Rejoin
	if rejoin == nil {
		return false
	}

	// Rule out a report left from an earlier run, attempt or process.
	return rejoin.Run == v.Run.ID && rejoin.Attempt == turn.Attempt && rejoin.Boot == turn.NewBoot
}
