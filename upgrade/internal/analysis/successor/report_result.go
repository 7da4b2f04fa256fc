package successor

import (
	"cmp"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// reportResult updates the result of the trial with the operator's decisions in v, and adds it to v.Local. The caller
// holds m.mu.
func (m *Monitor) reportResult(v *decide.View) {
	trial := m.trial
	trial.overruled = decide.Overruled(&v.Run, v.Local.Version)
	trial.accepted = decide.AcceptedFindings(&v.Run, v.Local.Version)
	m.publish()

	if !trial.watch {
		v.Local.LeaderTrial = trial.result
	}
	if trial.lostFailing {
		v.Local.LostLeadership = trial.run
	}

	trial.reported = trial.outranksAnalysis(v)
	if trial.reported {
		v.Local.Analysis = trial.result
	}
}

// publish replaces the reported result of the leader's trial if the verdict has changed or its figures are due for a
// refresh, and reports whether it did. m.mu is held.
func (m *Monitor) publish() bool {
	trial := m.trial
	after := trial.after.Summary(canary.PointsAfter, trial.finding.Hangs)
	verdict, text := trial.verdict(after)
	next := &tracking.Analysis{
		Run:     trial.chain,
		Member:  m.c.Self,
		Version: m.c.Started.Identity.Version,
		Verdict: verdict,
		Text:    text,
		At:      time.Now().UTC(),
		Leader:  true,
		Before:  trial.before,
		After:   after,
	}
	if verdict == tracking.VerdictDegraded {
		next.Findings = trial.findingKeys()
	}

	if !supersedes(next, trial.result) {
		return false
	}
	trial.result = next
	return true
}

// supersedes reports whether the result next is worth reporting in place of last, which may be nil.
func supersedes(next, last *tracking.Analysis) bool {
	if last == nil || last.Verdict != next.Verdict {
		return true
	}
	if decide.MainFinding(last) != decide.MainFinding(next) {
		return true
	}

	// Only the figures of an alarm are refreshed.
	return next.Verdict == tracking.VerdictDegraded && time.Since(last.At) >= refreshAlarm
}

// Report adds to standing, this member's status for the coordinator, how its new binary has crashed or failed as the
// leader, and any reason why it could not be rolled back.
func (m *Monitor) Report(standing *runstate.Standing) {
	state := m.c.Started.Journal.Now()
	reportLeaderFailures(standing, &state.Bake)

	m.mu.Lock()
	defer m.mu.Unlock()

	// A rollback is of interest only after this member's turn in a run in progress, and only if it has not yet begun.
	if !m.upgraded || state.Phase == journal.PhaseReturning {
		return
	}

	obstacle := state.AcceptedReversal().Reason
	switch {
	case obstacle == reversal.NoTarget || !m.c.Started.Observed():
		standing.NoRollback = "no previous binary is kept"
	case obstacle == reversal.Migrated:
		standing.NoRollback = state.Target().OldVersion + " cannot read the data any more"
	default:
		// The journal may hold the application's veto, or a permanent obstacle. Usually both are "".
		recordedReason := cmp.Or(state.Bake.NoRollback, state.Bake.Barred)
		standing.NoRollback = fmt.Sprintf("%.200s", recordedReason)
	}
}

// reportLeaderFailures adds to standing how the binary has crashed or failed as the leader. These facts come from bake,
// in the journal, so they are reported after a rollback too.
func reportLeaderFailures(standing *runstate.Standing, bake *journal.Bake) {
	asLeader := bake.Leader
	if asLeader.Crashes > 0 || asLeader.Failure != "" {
		standing.Run = asLeader.Run
		standing.LeaderCrashes = asLeader.Crashes
		standing.LeaderFailure = asLeader.Failure
	}

	// A crash in the snapshot trial is reported as a leader's failure, which causes a rollback.
	if bake.Snapshot.Crashed {
		standing.Run = bake.Snapshot.Run
		standing.LeaderFailure = "crashed while it took a snapshot"
	}
}
