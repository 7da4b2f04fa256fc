package turn

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// newBake returns the journal entry for observing the running binary after the run of v accepts it. It is zero if the
// run is not observed.
func (t *Trial) newBake(ctx context.Context, v *decide.View) journal.Bake {
	run := &v.Run
	if !decide.Observes(run) {
		return journal.Bake{}
	}

	bake := journal.Bake{
		Run:      run.Chain(),
		Program:  archive.Digest(v.Local.Digest),
		Analyzed: decide.Judges(run),
		Restored: run.Kind == tracking.KindRollback,
		Time:     run.Rules.BakeTime,
		Left:     run.Rules.BakeTime,
		WasReady: !health.Waives(*run),
	}
	return t.completeBake(ctx, bake)
}

// updateWatch keeps the journal's observation of the accepted binary in step with the run in v.
func (t *Trial) updateWatch(ctx context.Context, v decide.View) {
	saved := t.journal()
	if !saved.Idle() || !t.Started.IsServer() || t.Started.Ending() {
		// A turn or trial, a duplicate of the server, and a process that is shutting down leave the observation alone.
		return
	}

	var edit func(*journal.Journal)

	// An observation stops being part of its run (it is Late) once both that run and the bake time are over.
	observedInRun := t.Started.Observed() && !saved.Bake.Observation().Late
	switch {
	case observedInRun && saved.Bake.IsWatch() && !decide.Continues(v.Run, saved.Bake.Run):
		// The observation has no bake time (it is a watch), and its run has ended. A negative Left records that end.
		edit = func(j *journal.Journal) { j.Bake.Left = -1 }
	case !observedInRun && t.upgradedBeforeRun(&v, saved.Target()):
		// An earlier run upgraded this member, and the present run installs the same binary on others. Observe the
		// binary again, as part of the present run.
		bake := t.resumedBake(ctx, &v, saved.Bake)
		edit = func(j *journal.Journal) { j.Bake = bake }
	default:
		return
	}

	if err := t.Started.Journal.Note(edit); err != nil {
		t.Log.Warn("cannot record the observation in the journal", "error", err)
	}
	t.WatchBake(ctx)
}

// upgradedBeforeRun reports whether the run of v analyzes a binary on other members that this member already runs, and
// could roll back from. target is this member's rollback target, or nil.
func (t *Trial) upgradedBeforeRun(v *decide.View, target *journal.RollbackTarget) bool {
	if !decide.AnalyzesCanaries(&v.Run) || v.Standalone() {
		return false
	}
	runsNewBinary := target != nil && string(target.New) == v.Local.Digest
	return v.Finished(t.Self) && runsNewBinary
}

// resumedBake returns the journal entry for observing the running binary again, in the run of v and without a bake
// time. last is the entry of the last observation.
func (t *Trial) resumedBake(ctx context.Context, v *decide.View, last journal.Bake) journal.Bake {
	running := archive.Digest(v.Local.Digest)

	bake := last
	if last.Program != running || last.Failed != "" || last.Restored {
		// Start afresh, because the last entry is about another binary, has ended in an automatic rollback (Failed),
		// or belongs to a rollback run (Restored).
		bake = journal.Bake{Program: running}
	}

	bake.Run = v.Run.Chain()
	bake.Time = 0
	bake.Left = 0
	bake.Analyzed = true
	bake.Over = false
	bake.WasReady = false // completeBake takes it from the journal

	// Earlier crashes must not count toward a rollback in this run, unless they have raised an alarm that still holds.
	if !bake.Crashing {
		bake.Crashes = 0
		bake.Panics = 0
		bake.Unknown = 0
	}
	return t.completeBake(ctx, bake)
}

// detachedBake returns the journal entry for observing a binary that is accepted after its run has ended. The entry is
// zero if the binary needs neither a bake time nor canary analysis.
func (t *Trial) detachedBake(ctx context.Context, v *decide.View) journal.Bake {
	saved := t.journal()
	analysis := saved.Judged()
	bake := journal.Bake{
		Program:  saved.New,
		Analyzed: analysis.ID != "" && analysis.New == saved.New,
		WasReady: !v.TargetWaivesReadiness(),
	}

	// A fleet member that catches up gets the rest of the fleet's bake time.
	bake.Run, bake.Time, bake.Left = v.SharedBake()
	if bake.Left > 0 {
		return t.completeBake(ctx, bake)
	}

	// No bake time is left, so only the analysis goes on.
	if !bake.Analyzed {
		return journal.Bake{}
	}
	bake.Run = analysis.Run
	bake.Time = 0
	bake.Left = -1 // negative once the run has ended
	bake.Restored = saved.IsRollback()
	return t.completeBake(ctx, bake)
}

// completeBake fills in the rest of bake, the journal entry for monitoring an accepted binary: its limits, this
// process, and whether a rollback is possible. The caller sets bake.WasReady if the run requires readiness.
func (t *Trial) completeBake(ctx context.Context, bake journal.Bake) journal.Bake {
	bake.Lapses = time.Now().Add(bake.Left + limits.MaxDowntime).UTC()
	bake.Limit = t.c.Limits.StartLimit
	if bake.Limit <= 0 {
		bake.Limit = limits.DefaultStartLimit
	}
	if t.journal().WasReady { // the previous binary was ready, so this one must be too
		bake.WasReady = true
	}

	bake.Version = t.Started.Identity.Version
	bake.ArgsSum = journal.SumArgs(t.Started.Start.Args)
	bake.Running = true
	bake.Process = t.Started.ProcessID

	// A reliable answer is always stored. An unreliable one is stored only if there is a bake time: a watch, which
	// has none, keeps its earlier answer.
	why, known := t.c.Checker.WhyNoRollback(ctx)
	if known || !bake.IsWatch() {
		bake.NoRollback = why
	}

	t.clearExitOfTrial()
	return bake
}

// clearExitOfTrial clears the file that shows how the last process exited, so that a panic during the trial does not
// count in the observation that follows. The file stays if it shows that this process is stopping on request.
func (t *Trial) clearExitOfTrial() {
	isStopping := crashlog.PeekExit(t.Started.Program) == crashlog.ExitRequested
	if t.Started.Booted && t.Started.OnTrial() && !isStopping {
		crashlog.TakeExit(t.Started.Program)
	}
}
