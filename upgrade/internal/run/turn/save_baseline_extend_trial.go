package turn

import (
	"context"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// AnalysisLimit returns how long after its start canary analysis may keep the next binary on trial, in a run with the
// given rules. It leaves time to accept the binary before any timeout expires.
func (t *Turn) AnalysisLimit(rules *tracking.Rules) time.Duration {
	timeout := min(t.c.Trial.c.Limits.ConfirmTimeout, rules.MemberTimeout)
	if handOver := t.c.App.Restart.ConfirmTimeout; handOver > 0 {
		timeout = min(timeout, handOver)
	}
	return limits.WithoutReserve(timeout)
}

// nextAnalysis returns the journal entry from which the next binary runs its canary analysis: the time limits, and the
// current traffic as the baseline. The entry is zero if a fleet member catches up, or the analysis is skipped.
func (t *Turn) nextAnalysis(v *decide.View) journal.Analysis {
	run := &v.Run
	catchesUp := t.c.permitted != nil // only Solo sets this
	if catchesUp || slices.Contains(run.Overrides, api.CheckCanary) {
		return journal.Analysis{}
	}

	next := journal.Analysis{
		ID:         guard.NewID(4),
		Run:        run.Chain(),
		Version:    v.TargetVersion(t.Self),
		Automatic:  run.By == decide.ByPolicy,
		Old:        archive.Digest(v.Local.Digest),
		New:        archive.Digest(run.Turn(t.Self).Digest),
		OldVersion: v.Local.Version,
	}
	if run.Kind == tracking.KindRollback { // a rollback does not wait for traffic
		return t.Canary.Baseline(next)
	}

	// The analysis may prolong the trial of any member for this long, if traffic is lacking.
	next.Wait = t.AnalysisLimit(&run.Rules)

	// Limit lets a canary stay on trial for the same time. It stays zero in an operator's run with a short MinHealthy,
	// as in tests and demos.
	shortTrial := limits.ShortensTrials(t.c.Trial.c.Limits.MinHealthy)
	if next.Automatic || !shortTrial {
		next.Limit = next.Wait
	}
	return t.Canary.Baseline(next)
}

// nextRollback returns the journal entry for the binary that the rollback of v restores.
func (t *Turn) nextRollback(v *decide.View, analysis journal.Analysis) journal.Rollback {
	next := journal.Rollback{
		Run:      v.Run.Chain(),
		From:     archive.Digest(v.Local.Digest),
		Analysis: analysis,
		NoReturn: reversal.Decide(t.obstaclesToReturn(v), reversal.AfterRollback).Reason,
	}

	intact := v.Local.Standing.Damaged == ""
	if v.ComparesReplicas() && intact && analysis.ID != "" {
		next.Compares = true
		next.Results = t.Integrity.ResultsForRollback()
	}
	return next
}

// obstaclesToReturn returns the facts that forbid this member to return to the running binary, should the one that the
// rollback of v restores fail.
func (t *Turn) obstaclesToReturn(v *decide.View) reversal.Facts {
	run := &v.Run
	saved := t.journal()

	running := archive.Digest(v.Local.Digest)
	failedHere := slices.ContainsFunc(saved.Failed, func(f journal.FailedBinary) bool { return f.Program == running })

	return reversal.Facts{
		// Only an operator's rollback that undoes no earlier rollback may be reversed at all.
		reversal.Disabled:     !decide.OperatorLeaves(run, v.Local.Version),
		reversal.Withdrawn:    t.c.Checker.withdrawn(v.Local.Version),
		reversal.Failed:       failedHere || decide.LeavesTroubledRelease(run),
		reversal.Alarmed:      t.UnderAlarm(v),
		reversal.DataRestored: run.Rules.RestoreData,
	}
}

// updateBaseline saves the old binary's traffic statistics again if requests have begun to fail during the drain. The
// new binary is compared with them, and must not be blamed for those failures.
func (t *Turn) updateBaseline(v *decide.View) {
	// Clients are waiting, so the journal is written only if necessary.
	saved := t.journal()
	analyzed := saved.Judged().ID != ""
	if !analyzed || !t.Canary.Failing() {
		return
	}

	next := t.nextAnalysis(v)
	err := t.editJournal(func(j *journal.Journal) { *j.Judged() = next })
	if err != nil {
		t.Log.Warn("cannot update the baseline in the journal", "error", err)
	}
}

// extendForAnalysis extends the trial of a healthy binary while canary analysis or the replica check waits for
// evidence.
//
// own is this member's turn, or nil for a trial without one. soaked means that the binary has been healthy for
// MinHealthy.
//
// until is the latest end of the wait, or zero if there is no wait. awaits names what the analysis waits for.
func (t *Trial) extendForAnalysis(ctx context.Context, v *decide.View, own *tracking.Turn,
	soaked bool) (until time.Time, awaits string) {
	if t.journal().IsRollback() {
		// A rollback waits only for the replica check, which runs during MinHealthy, and so rarely adds any time.
		comparedUntil, warning := t.Integrity.VerifyRollback(ctx)
		t.addWarning(ctx, v, warning)
		return comparedUntil, ""
	}

	// First ask whether canary analysis needs more time.
	deadline := t.analysisDeadline(v, own)
	isCanary := own != nil && own.Canary
	until, awaits = t.Canary.Hold(isCanary, deadline)

	// A binary that has stepped aside must first serve again.
	if servedAt, aside := t.c.Responder.Hold(t.c.Limits.MinHealthy); aside != "" || servedAt.After(until) {
		until = servedAt
		awaits = aside
	}

	// If neither needs time, and MinHealthy has passed, the replica check comes last, and may need time of its own.
	if until.IsZero() && soaked {
		// The replica check treats a binary without a turn like a canary.
		var warning string
		until, warning = t.Integrity.Verify(ctx, isCanary || own == nil)
		t.addWarning(ctx, v, warning)

		// A completed replica check may just have failed the analysis, so ask the analysis again.
		if until.IsZero() {
			until, awaits = t.Canary.Hold(isCanary, deadline)
		}
	}

	if !until.IsZero() {
		t.Started.Trial.Prolong(t.c.Limits.MinHealthy)
	}
	return until, awaits
}

// analysisDeadline returns the time after which canary analysis must not wait for evidence, or zero if the run sets no
// such time. own is this member's turn, or nil.
func (t *Trial) analysisDeadline(v *decide.View, own *tracking.Turn) time.Time {
	if v.Fleet && t.journal().Migrated() {
		return t.Started.At // do not wait: the other members are out of service until they are upgraded
	}
	if own == nil {
		return time.Time{}
	}
	return own.Began.Add(limits.WithoutReserve(v.Run.Rules.MemberTimeout))
}

// addWarning appends warning to the transcript of v.Run, unless it is empty.
func (t *Trial) addWarning(ctx context.Context, v *decide.View, warning string) {
	if warning != "" {
		t.addLine(ctx, *v, decide.LineWarning, warning)
	}
}
