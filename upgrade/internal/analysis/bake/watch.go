package bake

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/observation"
)

// Observation returns the state of the running binary's observation for the status, or nil if it is not observed.
func (m *Monitor) Observation() *api.StatusBake {
	b := m.elapsed(m.bake())
	if !b.Watches(m.c.Started.Identity.Version) {
		return nil
	}
	return &api.StatusBake{Version: b.Version, Crashes: b.Crashes, Until: time.Now().Add(b.Observation().Left).UTC()}
}

// Observe reports the crashes of the running binary as a verdict of canary analysis in v.Local, so that leaders of
// every library version raise and end the alarm for them.
func (m *Monitor) Observe(v *decide.View) {
	if s := m.c.Started; v.Local.Restart.Confirmed && s.Observed() && s.Journal.Now().Idle() {
		m.noteHealthy(m.bake(), true) // before the restart is reported as finished
	}
	b := m.bake()
	v.Local.Returned = returned(b, &v.Run) && isRunOf(b, &v.Run)
	if b.Watches(v.Local.Version) {
		v.Local.Observed = true
		v.Local.Crashes = b.Crashes
	}

	crashes := m.CrashVerdict(v)
	if crashes == nil {
		return
	}
	// Accepted crashes must not hide another finding.
	hidesNews := decide.IsNewFinding(&v.Run, v.Local.Analysis) && !decide.IsNewFinding(&v.Run, crashes)
	if v.Local.Analysis == nil || crashes.Verdict == tracking.VerdictDegraded && !hidesNews {
		v.Local.Analysis = crashes
	}
}

// CrashVerdict returns the verdict on the running binary's crashes, or nil if they have never warranted an alarm.
func (m *Monitor) CrashVerdict(v *decide.View) *tracking.Analysis {
	b := m.bake()
	if !b.Alarming() || b.Failed != "" || b.Version != v.Local.Version || m.mightHoldRollback(b, &v.Run) {
		return nil
	}

	a := &tracking.Analysis{Run: b.Run, Member: v.Self, Version: b.Version, At: b.CrashedAt}
	if !b.Crashing { // without a verdict, the member would still count as degraded
		a.Verdict = tracking.VerdictNotJudged
		a.Text = "was not judged by requests"
		return a
	}

	a.Verdict = tracking.VerdictDegraded
	a.Crashes = b.Crashes
	a.Text = "has crashed " + humanize.Count(b.Crashes, "time", "times")
	if b.Panics > 0 {
		a.Text += ", with " + humanize.Count(b.Panics, "panic", "panics")
	}
	if b.Unknown > 0 {
		a.Text += observation.IntendedExitHint(b.DescribeUnknown())
	}
	return a
}

// mightHoldRollback reports whether a verdict could pause r, an automatic rollback that has restored this binary. That is
// so if the newer binary has an older library version, whose leaders pause any run for an alarm.
func (m *Monitor) mightHoldRollback(b journal.Bake, r *tracking.Run) bool {
	announced := m.c.Started.Journal.Now().Rollback.Run == b.Run
	inProgress := r.Status == tracking.Working && r.Chain() == b.Run
	return b.Restored && inProgress && !announced && !decide.ByOperator(r)
}

// noteHealthy records that this process has been healthy for MinHealthy, or that a rolling restart has confirmed it.
// From then on its exit counts, since its settings evidently work. The crash alarm ends once the process has run for
// limits.ObservationTime.
func (m *Monitor) noteHealthy(b journal.Bake, confirmed bool) {
	s := m.c.Started
	up := time.Since(s.At)
	took := m.c.Health.StartTook()
	healthy := (confirmed || took > 0 && up >= took+m.c.MinHealthy) && !m.leaving()
	m.edit(b, func(b *journal.Bake) {
		if healthy && b.Restarted != s.BootID {
			b.Running = true
			b.Recovering = false
			b.Restarted = ""
			b.Process = s.ProcessID
		}
		b.Crashing = b.Crashing && up < limits.ObservationTime
	})
	if now := m.bake(); now.Running != b.Running || now.Crashing != b.Crashing {
		m.c.Record.Wake()
	}
}

// leaving reports whether this process is about to exit on request.
func (m *Monitor) leaving() bool {
	s, restart := m.c.Started, m.c.LastRun().Restart
	return s.Ending() || restart.InProgress() && restart.Turn != nil && restart.Turn.OldBoot == s.BootID
}

// awaitSettings resumes a bake time that a failed rolling restart has suspended, once this process has stayed ready for
// MinHealthy. During the restart, Observe does that.
func (m *Monitor) awaitSettings(ctx context.Context, b journal.Bake) {
	if m.c.LastRun().Restart.InProgress() || m.c.Health.Ready(ctx) != nil {
		m.readySince = time.Time{}
		return
	}
	m.readySince = cmp.Or(m.readySince, time.Now())
	if time.Since(m.readySince) >= m.c.MinHealthy {
		m.noteHealthy(b, true)
	}
}

// totalFailure describes how a binary that was accepted unjudged fails on routes that it has never served. It returns
// "" if that is no reason for a rollback: it is too late, or the alarm is not raised because most members do well.
func (m *Monitor) totalFailure(b journal.Bake) string {
	why := m.c.Unserved()
	r := m.c.LastRun()
	if why == "" || b.Observation().Late || !decide.Alarmed(&r, b.Version) {
		return ""
	}
	if e := r.Analyzed().Evidence; e != nil && e.LastGood != "" { // that alarm rolls nothing back
		return ""
	}
	return fmt.Sprintf("%s %s on %s", b.Version, why, m.c.Self)
}

// rollBackInRun requests a rollback for a total failure during a run without a bake time. Unlike a local rollback, that
// passes the gates, so the cluster keeps its quorum.
func (m *Monitor) rollBackInRun(ctx context.Context, b journal.Bake) {
	fault := m.totalFailure(b)
	if fault == "" || b.NoRollback+b.Barred != "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, handleTimeout)
	defer cancel()
	if outcome := m.rollBack(ctx, b, fault); outcome != m.outcome {
		m.outcome = outcome
		m.c.Log.Warn("this binary fails its first requests", "which", fault, "outcome", outcome)
	}
}

// returned reports whether this member has undone a rollback, because the restored binary kept crashing. That alarm
// lasts until an operator ends it, or next stages, starts or removes a run. r is the current run.
func returned(b journal.Bake, r *tracking.Run) bool {
	undone := b.Restored && b.Failed != "" && !b.Over
	if !undone || len(r.Log) == 0 {
		return false
	}
	if isRunOf(b, r) {
		return true
	}

	lastRequest := cmp.Or(r.Removed, r.Started, r.Log[0].At)
	return b.CrashedAt.After(lastRequest)
}

// isRunOf reports whether r has installed the binary that b observes, and has not been removed.
func isRunOf(b journal.Bake, r *tracking.Run) bool {
	return b.Run == r.Chain() && r.Status != tracking.None
}

// describeReturn returns the text of that alarm.
func (m *Monitor) describeReturn(b journal.Bake) string {
	return fmt.Sprintf("%s %s on %s, which returned to %s", b.Version, b.Failed, m.c.Self, m.c.Started.Identity.Version)
}
