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
// current traffic as the baseline. It is zero for catching up, and if the analysis is skipped.
func (t *Turn) nextAnalysis(v *decide.View) journal.Analysis {
	r := v.Run
	configured := t.c.Trial.c.Limits
	catchesUp := t.c.permitted != nil
	if catchesUp || slices.Contains(r.Overrides, api.CheckCanary) {
		return journal.Analysis{}
	}
	next := journal.Analysis{
		ID: guard.NewID(4), Run: r.Chain(), Version: v.TargetVersion(t.Self), Automatic: r.By == decide.ByPolicy,
		Old: archive.Digest(v.Local.Digest), New: archive.Digest(r.Turn(t.Self).Digest), OldVersion: v.Local.Version,
	}
	if r.Kind == tracking.KindRollback { // it waits for no traffic
		return t.Canary.Baseline(next)
	}

	next.Wait = t.AnalysisLimit(&r.Rules)
	if next.Automatic || !limits.ShortensTrials(configured.MinHealthy) {
		next.Limit = next.Wait
	}
	return t.Canary.Baseline(next)
}

// nextRollback returns the journal entry for the binary that the rollback of v restores.
func (t *Turn) nextRollback(v *decide.View, analysis journal.Analysis) journal.Rollback {
	r := &v.Run
	j := t.journal()
	running := archive.Digest(v.Local.Digest)
	damaged := v.Local.Standing.Damaged != ""
	blamed := slices.ContainsFunc(j.Failed, func(f journal.FailedBinary) bool { return f.Program == running })

	answer := reversal.Decide(reversal.Facts{
		reversal.Disabled:     !decide.OperatorLeaves(r, v.Local.Version),
		reversal.Withdrawn:    t.c.Checker.withdrawn(v.Local.Version),
		reversal.Failed:       blamed || r.Troubled == r.ID,
		reversal.Alarmed:      decide.Alarmed(r, v.Local.Version) || j.Bake.Alarm != "" || j.Bake.Crashing || damaged,
		reversal.DataRestored: r.Rules.RestoreData,
	}, reversal.AfterRollback)

	next := journal.Rollback{Run: r.Chain(), From: running, Analysis: analysis, NoReturn: answer.Reason}
	if v.ComparesReplicas() && !damaged && analysis.ID != "" {
		next.Compares = true
		next.Results = t.Integrity.ResultsForRollback()
	}
	return next
}

// updateBaseline saves the old binary's traffic statistics, with which the new binary is compared, again if requests
// have begun to fail during the drain, so that the new binary is not blamed for that. Clients are waiting, so nothing
// is written otherwise.
func (t *Turn) updateBaseline(v *decide.View) {
	if j := t.journal(); j.Judged().ID == "" || !t.Canary.Failing() {
		return
	}
	next := t.nextAnalysis(v)
	if err := t.editJournal(func(j *journal.Journal) { *j.Judged() = next }); err != nil {
		t.Log.Warn("cannot update the baseline in the journal", "error", err)
	}
}

// extendForAnalysis extends the trial of a healthy binary while canary analysis or the replica check still waits for
// evidence. It returns the latest end of that wait, or zero if there is none, and its cause. own is this member's turn,
// or nil for a trial without one. soaked means that the binary has been healthy for MinHealthy.
func (t *Trial) extendForAnalysis(ctx context.Context, v *decide.View, own *tracking.Turn, soaked bool) (time.Time, string) {
	if t.journal().IsRollback() {
		// The comparison runs during MinHealthy, and so rarely takes any time of its own.
		until, warning := t.Integrity.VerifyRollback(ctx)
		if warning != "" {
			t.addLine(ctx, *v, decide.LineWarning, warning)
		}
		return until, ""
	}

	var limit time.Time
	switch {
	case v.Fleet && t.journal().Migrated(): // the other members are out of service until they are upgraded
		limit = t.Started.At
	case own != nil:
		limit = own.Began.Add(limits.WithoutReserve(v.Run.Rules.MemberTimeout))
	}
	canary := own != nil && own.Canary
	until, awaits := t.Canary.Hold(canary, limit)
	if until.IsZero() && soaked {
		var warning string
		until, warning = t.Integrity.Verify(ctx, canary || own == nil)
		if warning != "" {
			t.addLine(ctx, *v, decide.LineWarning, warning)
		}
		if until.IsZero() { // the replica check may just have failed the analysis
			until, awaits = t.Canary.Hold(canary, limit)
		}
	}
	if !until.IsZero() {
		t.Started.Trial.Prolong(t.c.Limits.MinHealthy)
	}
	return until, awaits
}
