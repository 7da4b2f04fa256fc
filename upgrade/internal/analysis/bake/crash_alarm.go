package bake

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/observation"
)

// Observation returns the state of the running binary's observation for the status, or nil if it is not observed.
func (m *Monitor) Observation() *api.StatusBake {
	bake := m.upToDate(m.bake())
	if !bake.Watches(m.c.Started.Identity.Version) {
		return nil
	}

	return &api.StatusBake{
		Version: bake.Version,
		Crashes: bake.Crashes,
		Until:   time.Now().Add(bake.Observation().Left).UTC(),
	}
}

// Observe reports the crashes of the running binary as a verdict of canary analysis in v.Local, so that the leader
// raises and ends the alarm for them.
func (m *Monitor) Observe(v *decide.View) {
	// Crashes must count again before a rolling restart is reported as finished.
	started := m.c.Started
	if v.Local.Restart.Confirmed && started.Observed() && started.Journal.Now().Idle() {
		m.noteHealth(m.bake(), v.Local.Restart.Confirmed)
	}

	bake := m.bake()
	v.Local.Returned = returned(bake, &v.Run) && isRunOf(bake, &v.Run)
	if bake.Watches(v.Local.Version) {
		v.Local.Observed = true
		v.Local.Crashes = bake.Crashes
	}

	if crashes := m.CrashVerdict(v); crashes != nil && outranks(&v.Run, crashes, v.Local.Analysis) {
		v.Local.Analysis = crashes
	}
}

// outranks reports whether a member reports its verdict on crashes in place of other, the verdict of canary analysis,
// which may be nil.
func outranks(run *runstate.Run, crashes, other *tracking.Analysis) bool {
	if other == nil {
		return true
	}
	if crashes.Verdict != tracking.VerdictDegraded {
		return false // the crashes have ended
	}

	// Crashes that an operator has accepted must not hide a new finding.
	hidesNews := decide.IsNewFinding(run, other) && !decide.IsNewFinding(run, crashes)
	return !hidesNews
}

// CrashVerdict returns the verdict on the running binary's crashes, or nil if there is none to report.
func (m *Monitor) CrashVerdict(v *decide.View) *tracking.Analysis {
	bake := m.bake()
	if !bake.Alarming() {
		return nil // the crashes have never been enough for an alarm
	}
	if bake.Failed != "" || bake.Version != v.Local.Version {
		return nil // the binary that has crashed is no longer installed
	}

	result := &tracking.Analysis{Run: bake.Run, Member: v.Self, Version: bake.Version, At: bake.CrashedAt}
	if bake.Crashing { // the binary has not recovered from its crashes yet
		result.Verdict = tracking.VerdictDegraded
		result.Crashes = bake.Crashes
		result.Text = crashVerdictText(bake)
		return result
	}

	// The binary has recovered. Without a verdict, the member would still count as degraded.
	result.Verdict = tracking.VerdictNotJudged
	result.Text = "was not judged by requests"
	return result
}

// crashVerdictText returns the phrase that describes the crashes of bake in a degraded verdict.
func crashVerdictText(bake journal.Bake) string {
	text := "has crashed " + humanize.Count(bake.Crashes, "time", "times")
	if bake.Panics > 0 {
		text += ", with " + humanize.Count(bake.Panics, "panic", "panics")
	}
	if bake.Unknown > 0 {
		text += observation.IntendedExitHint(bake.DescribeUnknown())
	}
	return text
}

// hasStayedHealthy reports whether this process has run for MinHealthy since its startup ended.
func (m *Monitor) hasStayedHealthy() bool {
	uptime := time.Since(m.c.Started.At)
	startup := m.c.Health.StartTook()
	return startup > 0 && uptime >= startup+m.c.MinHealthy
}

// noteHealth records the health of this process in the journal. before is the entry that the caller has read. proven
// means that the process has been healthy for MinHealthy, or that a rolling restart has confirmed it.
func (m *Monitor) noteHealth(before journal.Bake, proven bool) {
	started := m.c.Started
	upLongEnough := time.Since(started.At) >= limits.ObservationTime
	healthy := proven && !m.leaving() // a process that is about to exit on request does not count

	m.edit(before, func(b *journal.Bake) {
		// A rolling restart may change the settings, so only a process after the restart can show that they work.
		leftForRestart := b.Restarted == started.BootID // this is still the process from before the restart
		if healthy && !leftForRestart {
			b.Running = true // from now on, an exit counts as a crash
			b.Recovering = false
			b.Restarted = ""
			b.Process = started.ProcessID
		}

		if upLongEnough { // the binary has recovered from any crashes, so their alarm ends
			b.Crashing = false
		}
	})

	// Wake the control loop if the edit has changed either flag.
	after := m.bake()
	if after.Running != before.Running || after.Crashing != before.Crashing {
		m.c.Record.Wake()
	}
}

// leaving reports whether this process is about to exit on request.
func (m *Monitor) leaving() bool {
	restart := m.c.LastRun().Restart
	hasRestartTurn := restart.InProgress() && restart.Turn != nil && restart.Turn.OldBoot == m.c.Started.BootID
	return m.c.Started.Ending() || hasRestartTurn
}

// awaitSettings resumes a bake time that a failed rolling restart has suspended, once this process has stayed ready for
// MinHealthy. During the restart, Observe does that.
func (m *Monitor) awaitSettings(ctx context.Context, bake journal.Bake) {
	if m.c.LastRun().Restart.InProgress() || m.c.Health.Ready(ctx) != nil {
		m.readySince = time.Time{}
		return
	}

	if m.readySince.IsZero() {
		m.readySince = time.Now()
	}
	stayedReady := time.Since(m.readySince) >= m.c.MinHealthy
	if stayedReady {
		m.noteHealth(bake, stayedReady)
	}
}

// returned reports whether this member has undone a rollback, because the restored binary kept crashing. That alarm
// lasts until an operator ends it, or next stages, starts or removes a run. run is the current run.
func returned(bake journal.Bake, run *runstate.Run) bool {
	undone := bake.Restored && bake.Failed != "" && !bake.Over
	if !undone || len(run.Log) == 0 {
		return false
	}
	if isRunOf(bake, run) {
		return true
	}

	lastRequest := cmp.Or(run.Removed, run.Started, run.Log[0].At)
	return bake.CrashedAt.After(lastRequest)
}

// isRunOf reports whether run has installed the binary that bake observes, and has not been removed.
func isRunOf(bake journal.Bake, run *runstate.Run) bool {
	return bake.Run == run.Chain() && run.Status != tracking.None
}

// describeReturn returns the alarm text for a member that has undone a rollback.
func (m *Monitor) describeReturn(bake journal.Bake) string {
	running := m.c.Started.Identity.Version
	return fmt.Sprintf("%s %s on %s, which returned to %s", bake.Version, bake.Failed, m.c.Self, running)
}

// undidLocalRollback reports whether this member has returned to the observed binary, because the restored one could
// not start. That alarm lasts as long as the bake time, which resume ends too.
func (m *Monitor) undidLocalRollback(bake journal.Bake) bool {
	return bake.Return.Done() && bake.Watches(m.c.Started.Identity.Version) && !bake.IsWatch()
}

// describeFailedStart returns the alarm text for a member that has undone a local rollback.
func (m *Monitor) describeFailedStart(bake journal.Bake) string {
	restored := bake.Return.Version
	text := fmt.Sprintf("%s has failed on %s, which rolled back, but returned to it and stays there: %s",
		bake.Version, m.c.Self, bake.Barred)

	if m.c.Started.Journal.Now().RefusedBy == restored {
		return text
	}
	return text + "; if a changed setting keeps " + restored + " from starting, undo the change and run rollback"
}
