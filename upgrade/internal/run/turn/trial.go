package turn

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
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

	Sockets socketcontrol.Control // restart.Method.Control; may be nil

	Lend func(pid, first int, give func(variable string, descriptors []int) error) error // restart.Method.Lend
}

// A Trial evaluates the health of a newly installed binary, and ends its trial. It reports its findings to package
// guard, which performs any automatic rollback. The trial's state is in the journal and in the guard.
type Trial struct {
	Parts
	c TrialConfig

	watchdogFailedAt time.Time // when the watchdog for the observation last failed to start
	healthyAt        time.Time // since when the binary has been healthy in its turn; zero if unhealthy
	watchdogPID      int       // the watchdog whose exit wakes the loop

	// The results of the check next-upgrade.
	rejected string   // why the binary is being rolled back
	stuck    string   // why the binary has failed, if it cannot be rolled back
	warnings []string // not yet written to the transcript
}

// NewTrial returns the Trial of the process p.Started.
func NewTrial(p Parts, c TrialConfig) *Trial { return &Trial{Parts: p, c: c} }

// RecordRead is called when the control loop has read the shared record. For a newly installed binary, it reports that
// contact with the cluster to package guard, which decides on automatic rollbacks. Any other binary has nothing to
// prove, so RecordRead releases any old process that stands by for it.
func (t *Trial) RecordRead() {
	trial := t.Started.Trial
	if t.Started.UpgradedFrom == "" { // not on trial
		select {
		case <-trial.Over:
		default:
			t.finish(t.Started.Observed())
		}
		return
	}
	trial.Reached(time.Now())
	if err := trial.Failure(); err != nil {
		t.Log.Error("automatic rollback failed", "error", err)
	}
}

// RecordUnreadable notifies the guard that the loop could not read the record. An outage is no reason to roll back, but
// if the cluster works without this process, the new binary is at fault. If this member was removed from the cluster,
// RecordUnreadable blocks until it has finished the trial. last is the last run that the member has seen.
func (t *Trial) RecordUnreadable(ctx context.Context, cause error, last tracking.Run) {
	for t.Started.OnTrial() && ctx.Err() == nil {
		found := t.diagnose(ctx, cause)
		if !found.Removed {
			t.Started.Trial.ShutOut(time.Now(), found.ShutOut)
			return
		}
		t.evaluateRemoved(ctx, &last)
		wait.For(ctx, health.MaxAge)
	}
}

// diagnose asks the other members in order to find out why this one cannot read the record. The result is zero if the
// members are unknown.
func (t *Trial) diagnose(ctx context.Context, cause error) peer.Isolation {
	limited, cancel := context.WithTimeout(ctx, limits.ReadyTimeout)
	defer cancel()
	members, err := t.Cluster.Members(limited)
	if err != nil || len(members) == 0 {
		return peer.Isolation{}
	}
	return t.Peers.Diagnose(ctx, members, cause, t.Started.Trial.EverReached)
}

// Observe adds the result of canary analysis and the health of a binary on trial to v.Local. Only the loop calls it,
// because it writes the journal and calls the application. It returns an error if the record cannot be read, or ctx is
// done.
func (t *Trial) Observe(ctx context.Context, v *decide.View) (err error) {
	t.Canary.Observe(canary.Facts{
		Binary: v.Local.Digest, Run: v.Run, Leads: v.Leads() && !v.Standalone(), Standalone: v.Standalone(),
	})
	t.Integrity.Observe(ctx, v)
	v.Local.Rejoin, err = t.observeRejoin(ctx, *v)
	if err == nil {
		v.Local.Trial, err = t.observeWithoutTurn(ctx, *v)
	}
	v.Local.Analysis = t.Canary.Result()
	t.updateWatch(ctx, *v)
	if v.Local.OnTrial {
		v.Local.CannotRollBack = cmp.Or(v.Local.CannotRollBack, t.stuck)
	}
	if e := v.Local.Rejoin; e != nil && e.Soaking && e.AnalyzedUntil.IsZero() {
		v.Local.SoakLeft = max(time.Millisecond, v.Run.Rules.MinHealthy-time.Since(t.healthyAt))
	}
	return err
}

// observeRejoin checks the health of this newly restarted process, and returns the evidence on which the coordinator
// accepts the binary (the health gate). It returns nil unless this member's turn is waiting for that evidence.
func (t *Trial) observeRejoin(ctx context.Context, v decide.View) (*tracking.Rejoin, error) {
	r := v.Run
	boot := t.Started.BootID
	own := r.Turn(t.Self)
	if own == nil || own.State != tracking.Rejoining || own.NewBoot != boot {
		return nil, nil
	}
	e := tracking.Rejoin{Run: r.ID, Attempt: own.Attempt, Boot: boot, Program: v.Local.Digest}
	limit, cancel := wait.Within(ctx, 5*time.Second)
	defer cancel()
	var problem journal.Failure
	switch err := t.recordProgress(limit, *own, &v); {
	case errors.Is(err, journal.ErrRollingBack):
		e.Reason = reasons.PuttingBack
		problem = journal.CauseOther.Failure("is rolling back to the previous binary: %s %s",
			v.TargetVersion(t.Self), t.journal().Why)
	case err != nil:
		e.Reason = reasons.JournalNotWritable
		problem = journal.CauseOther.Failure("cannot write its journal %s: %v",
			binfile.JournalPath(t.Started.Program), swap.ErrnoOf(err))
	default:
		// If the run waived readiness and the old binary was not ready, the new one need not be either. Older library
		// versions do not set WasReady.
		j := t.journal()
		mustBeReady := !health.Waives(r) || j.Run == r.ID && j.WasReady
		e.Reason, problem, err = t.checkHealth(ctx, true, mustBeReady)
		if err != nil {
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
	} else {
		t.healthyAt = cmp.Or(t.healthyAt, time.Now())
		// The binary is "soaking" while it is healthy, but must stay so for longer before it is accepted.
		soaked := time.Since(t.healthyAt) >= r.Rules.MinHealthy
		until, awaits := t.extendForAnalysis(ctx, &v, own, soaked)
		if soaks := t.healthyAt.Add(r.Rules.MinHealthy); !until.IsZero() && until.Before(soaks) {
			until = soaks
		}
		e.AnalyzedUntil = until.UTC().Truncate(time.Second)
		e.Awaits = awaits
		e.Soaking = !soaked && (v.Fleet || !v.Standalone()) || !e.AnalyzedUntil.IsZero()
	}
	e.PutBackAt = t.reportedDeadline(v.Reports[t.Self].Rejoin)
	return &e, ctx.Err()
}

// checkHealth returns why the running binary is unhealthy; f is zero if it is healthy. The binary must have caught up
// with the cluster if member is set, pass the Ready hook if mustBeReady is set, and be upgradable again. If the record
// is unreadable, checkHealth returns an error instead, so that an outage does not count against the binary.
func (t *Trial) checkHealth(ctx context.Context, member, mustBeReady bool) (reason string, f journal.Failure, err error) {
	limit, cancel := wait.Within(ctx, limits.ReadyTimeout)
	defer cancel()
	if member {
		if err := t.Cluster.Sync(limit); err != nil {
			reason = reasons.CatchingUp
			f = journal.CauseOther.Failure("is catching up: %v", err)
		}
	}
	if reason == "" {
		if err := t.Health.Ready(limit); err != nil && mustBeReady {
			reason = reasons.ReadyHookNotReady
			f = journal.NotReady(err)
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

// reportedDeadline returns the time of the automatic rollback for this member's report. It keeps the value of last, the
// current report, while the difference is below deadlineSlack. This avoids a write to the record each time the deadline
// shifts slightly.
func (t *Trial) reportedDeadline(last *tracking.Rejoin) time.Time {
	at := t.deadline()
	if last != nil && last.Boot == t.Started.BootID && at.Sub(last.PutBackAt).Abs() < deadlineSlack {
		return last.PutBackAt
	}
	return at
}

// deadline returns when the binary on trial will be rolled back unless it is accepted. It uses whole seconds in UTC, so
// the value is unchanged when read back from the record.
func (t *Trial) deadline() time.Time { return t.Started.RollbackDeadline().UTC().Truncate(time.Second) }

// recordProgress records in the journal that the new binary has joined the cluster, or has been accepted, according to
// its turn own. Acceptance ends the trial, raises the machine's downgrade protection, and starts the observation.
func (t *Trial) recordProgress(ctx context.Context, own tracking.Turn, v *decide.View) error {
	j := t.journal()
	r := v.Run
	accepted := own.State == tracking.Accepted
	if j.Phase == journal.PhaseReturning {
		return journal.ErrRollingBack
	}
	if j.Phase == journal.PhaseRunning && j.Run == r.ID && (j.Confirmed || !accepted) {
		return nil
	}
	if !accepted {
		// The old process skipped this cleanup after the rename, so that clients need not wait.
		if err := t.Binaries.Discard(ctx); err != nil {
			t.Log.Warn("cannot remove leftover installation files", "error", err)
		}
	}
	var bake journal.Bake
	if accepted {
		bake = t.newBake(ctx, v)
	}
	err := t.editJournal(func(j *journal.Journal) {
		j.Phase = journal.PhaseRunning
		j.Confirmed = accepted
		j.Run = r.ID
		j.Origin = r.Origin
		j.Attempt = own.Attempt
		j.New = archive.Digest(own.Digest)
		j.NewVersion = t.Started.Identity.Version
		if accepted {
			j.NoteReadable("") // lift any ban on rollbacks that the application's Readable hook caused
			j.Accept()
			j.Bake = bake
		}
	})
	if err == nil && accepted {
		t.Started.Watchdog.Over()
		t.WatchBake(ctx)
		t.finish(true)
	}
	return err
}

// finish signals that the running binary stays installed: it disarms the trial's automatic rollback, and releases an
// old process that stands by. It also stops the watchdog, unless baking is set, in which case the watchdog keeps
// observing the accepted binary.
func (t *Trial) finish(baking bool) {
	t.Started.Trial.Settle()
	t.Started.Trial.End()
	if !baking {
		t.Started.Watchdog.Over()
	}
	if t.c.Confirm != nil {
		t.c.Confirm()
	}
}
