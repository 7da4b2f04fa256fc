package turn

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A TrialConfig has the settings of a Trial.
type TrialConfig struct {
	Limits  Limits
	Checker *Checker
	Watched func() bool // reports whether a watchdog is to watch the next process
	Confirm func()      // restart.Method.Confirm; may be nil

	Lend func(pid, first int, give func(variable string, descriptors []int) error) error // of restart.Method
}

// A Trial judges the running binary while that is on trial, and ends the trial. The automatic
// rollback is left to package guard, to which it passes what it finds. Its state is in the journal
// and in the guard.
type Trial struct {
	Parts
	c TrialConfig

	watchdogFailedAt time.Time // when the watchdog of the bake time last could not be started
	healthyAt        time.Time // since when the binary is healthy in its turn; zero if it is not
	watchdogPID      int       // the process whose end wakes the loop

	// The results of the check next-upgrade.
	rejected string   // why the binary is being rolled back
	stuck    string   // why it should be, but cannot
	warnings []string // that the transcript does not have yet
}

// NewTrial returns the Trial of the process p.Started.
func NewTrial(p Parts, c TrialConfig) *Trial { return &Trial{Parts: p, c: c} }

// RecordRead tells the guard that the loop has read the record.
func (t *Trial) RecordRead() {
	trial := t.Started.Trial
	if t.Started.UpgradedFrom == "" { // not on trial: nobody need wait for this process
		select {
		case <-trial.Over:
		default:
			t.finish(t.Started.Baking())
		}
		return
	}
	trial.Reached(time.Now())
	if err := trial.Failure(); err != nil {
		t.Log.Error("automatic rollback failed", "error", err)
	}
}

// RecordUnreadable tells the guard that the loop could not read the record. An outage is no reason
// to roll back. But if the cluster works without this process, the new binary is at fault. If this
// member was removed, it finishes its trial here; last is the run that it has seen last.
func (t *Trial) RecordUnreadable(ctx context.Context, cause error, last tracking.Run) {
	for t.Started.OnTrial() && ctx.Err() == nil {
		found := t.diagnose(ctx, cause)
		if !found.Removed {
			t.Started.Trial.ShutOut(time.Now(), found.ShutOut)
			return
		}
		t.evaluateRemoved(ctx, last)
		wait.For(ctx, health.MaxAge)
	}
}

func (t *Trial) diagnose(ctx context.Context, cause error) peer.Isolation {
	limited, cancel := context.WithTimeout(ctx, health.Timeout)
	defer cancel()
	members, err := t.Cluster.Members(limited)
	if err != nil || len(members) == 0 {
		return peer.Isolation{}
	}
	return t.Peers.Diagnose(ctx, members, cause, t.Started.Trial.EverReached)
}

// Observe sets Analysis of v.Local, and Rejoin and Trial if the running binary has to show that it is healthy.
// Only the loop calls it: it writes the journal, and calls the application. An error says that the
// record cannot be read, or that ctx is done.
func (t *Trial) Observe(ctx context.Context, v *decide.View) (err error) {
	t.Canary.Observe(canary.Facts{Program: v.Local.Program, Run: v.Run, Leads: v.Leads() && !v.Alone()})
	t.Integrity.Observe(v)
	if v.Local.Rejoin, err = t.observeRejoin(ctx, *v); err == nil {
		v.Local.Trial, err = t.observeWithoutTurn(ctx, *v)
	}
	v.Local.Analysis = t.Canary.Result()
	t.updateWatch(ctx, *v)
	if v.Local.OnTrial {
		v.Local.Stuck = cmp.Or(v.Local.Stuck, t.stuck)
	}
	if e := v.Local.Rejoin; e != nil && e.Soaking && e.AnalyzedUntil.IsZero() {
		v.Local.Soak = max(time.Millisecond, v.Run.Rules.MinHealthy-time.Since(t.healthyAt))
	}
	return err
}

// observeRejoin returns this process's evidence for the health gate; nil unless that waits for it.
func (t *Trial) observeRejoin(ctx context.Context, v decide.View) (*tracking.Rejoin, error) {
	r, boot := v.Run, t.Started.BootID
	own := r.Turn(t.Self)
	if own == nil || own.State != tracking.Rejoining || own.NewBoot != boot {
		return nil, nil
	}
	e := tracking.Rejoin{Run: r.ID, Attempt: own.Attempt, Boot: boot, Program: v.Local.Program}
	limit, cancel := wait.Within(ctx, 5*time.Second)
	defer cancel()
	var problem journal.Failure
	switch err := t.recordProgress(limit, *own, v); {
	case errors.Is(err, journal.ErrReturning):
		e.Reason = reasons.PuttingBack
		problem = journal.CauseOther.Failure("is rolling back to the previous binary: %s %s",
			v.TargetVersion(t.Self), t.journal().Why)
	case err != nil:
		e.Reason = reasons.JournalNotWritable
		problem = journal.CauseOther.Failure("cannot write its journal %s: %v",
			binfile.JournalPath(t.Started.Program), swap.ErrnoOf(err))
	default:
		// If the run went on with a server that was not ready, the new binary need not be either.
		// An earlier version has not noted whether it was.
		j := t.journal()
		mustBeReady := !health.Waives(r) || j.Run == r.ID && j.WasReady
		if e.Reason, problem, err = t.checkHealth(ctx, true, mustBeReady); err != nil {
			return nil, err
		}
	}
	for _, text := range t.warnings {
		t.addLine(ctx, v, decide.LineWarning, text)
	}
	t.warnings = nil
	t.Started.Trial.Judged(time.Now(), problem)
	e.Trouble = problem.Why
	if e.Trouble != "" {
		t.healthyAt = time.Time{}
	} else if t.healthyAt.IsZero() {
		t.healthyAt = time.Now()
	}
	if e.Trouble == "" {
		soaked := time.Since(t.healthyAt) >= r.Rules.MinHealthy
		e.AnalyzedUntil = t.extendForAnalysis(ctx, v, own, soaked).UTC().Truncate(time.Second)
		e.Soaking = !soaked && (v.Fleet || !v.Alone()) || !e.AnalyzedUntil.IsZero()
	}
	e.PutBackAt = t.reportedDeadline(v.Reports[t.Self].Rejoin)
	return &e, ctx.Err()
}

// checkHealth says why the running binary is not healthy; f is zero if it is. It has to have caught up
// if it is a member, and to be ready if mustBeReady. Nothing counts against it while the record
// cannot be read: that is an error.
func (t *Trial) checkHealth(ctx context.Context, member, mustBeReady bool) (reason string, f journal.Failure, err error) {
	limit, cancel := wait.Within(ctx, health.Timeout)
	defer cancel()
	if member {
		if err := t.Cluster.Sync(limit); err != nil {
			reason, f = reasons.CatchingUp, journal.CauseOther.Failure("is catching up: %v", err)
		}
	}
	if reason == "" {
		if err := t.Health.Ready(limit); err != nil && mustBeReady {
			reason, f = reasons.ReadyHookNotReady, journal.NotReady(err)
		}
	}
	if failure := t.checkNextUpgrade(ctx, reason == ""); failure != "" {
		return reasons.PuttingBack, journal.CauseOther.Failure("%s", failure), ctx.Err()
	}
	if reason != "" && member { // the cached record may be from before an outage
		if _, err := t.Record.Revision(ctx); err != nil {
			return "", journal.Failure{}, err
		}
	}
	return reason, f, ctx.Err()
}

// deadlineSlack is by how much the deadline of the trial may move before the report is written
// again. An application that is still starting may move it all the time.
const deadlineSlack = time.Minute

// reportedDeadline is the time of the automatic rollback, for the report. last is what that has now.
func (t *Trial) reportedDeadline(last *tracking.Rejoin) time.Time {
	at := t.deadline()
	if last != nil && last.Boot == t.Started.BootID && at.Sub(last.PutBackAt).Abs() < deadlineSlack {
		return last.PutBackAt
	}
	return at
}

// deadline is the time of the automatic rollback, as it reads back from the record.
func (t *Trial) deadline() time.Time { return t.Started.PutBackAt().UTC().Truncate(time.Second) }

// recordProgress notes in the journal how far the new binary is in the turn own of v: that it has joined the
// cluster, or that it was accepted. That ends the trial, and only then do floor and latch move.
func (t *Trial) recordProgress(ctx context.Context, own tracking.Turn, v decide.View) error {
	j, r, accepted := t.journal(), v.Run, own.State == tracking.Accepted
	if j.Phase == journal.PhaseReturning {
		return journal.ErrReturning
	}
	if j.Phase == journal.PhaseRunning && j.Run == r.ID && (j.Confirmed || !accepted) {
		return nil
	}
	if !accepted {
		// The installation was cut short after its rename, so that clients need not wait.
		if err := t.Binaries.Discard(ctx); err != nil {
			t.Log.Warn("cannot remove leftover installation files", "error", err)
		}
	}
	var bake journal.Bake
	if accepted {
		bake = t.newBake(ctx, v)
	}
	err := t.editJournal(func(j *journal.Journal) {
		j.Phase, j.Confirmed, j.Run, j.Origin, j.Attempt = journal.PhaseRunning, accepted, r.ID, r.Origin, own.Attempt
		j.New, j.NewVersion = archive.Digest(own.Digest), t.Started.Identity.Version
		if accepted {
			j.NoteReadable("")
			j.Accept()
			j.Bake = bake
		}
	})
	if err == nil && accepted {
		t.Started.Life.Over()
		t.WatchBake(ctx)
		t.finish(true)
	}
	return err
}

// finish releases the guard, the watchdog and an old process that waits: the running binary stays.
// With baking, a watchdog is that of the bake time, and stays too.
func (t *Trial) finish(baking bool) {
	t.Started.Trial.Settle()
	t.Started.Trial.End()
	if !baking {
		t.Started.Life.Over()
	}
	if t.c.Confirm != nil {
		t.c.Confirm()
	}
}
