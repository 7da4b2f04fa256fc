package turn

import (
	"context"
	"errors"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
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

	Sockets   socketcontrol.Control // restart.Method.Control; may be nil
	Responder *response.Responder

	Lend func(pid, first int, give func(variable string, descriptors []int) error) error // restart.Method.Lend
}

// A Trial evaluates the health of a newly installed binary, and ends its trial. It reports its findings to package
// guard, which performs any automatic rollback. The trial's state is in the journal and in the guard.
type Trial struct {
	Parts
	c TrialConfig

	watchdogFailedAt time.Time // when the watchdog for the observation last failed to start
	soak             Soak      // of the binary in its turn
	watchdogPID      int       // the watchdog whose exit wakes the loop

	observing chan struct{} // wakes NoteObstacleToReturn

	librariesChecked bool // see checkLibraries

	// The results of the check next-upgrade.
	rejected string   // why the binary is being rolled back
	stuck    string   // why the binary has failed, if it cannot be rolled back
	warnings []string // not yet written to the transcript
}

// NewTrial returns the Trial of the process p.Started.
func NewTrial(p Parts, c TrialConfig) *Trial {
	return &Trial{Parts: p, c: c, observing: make(chan struct{}, 1)}
}

// RecordRead is called when the control loop has read the shared record. For a newly installed binary, it reports that
// contact with the cluster to package guard, which decides on automatic rollbacks. Any other binary has nothing to
// prove, so RecordRead releases any old process that stands by for it.
func (t *Trial) RecordRead() {
	isNewBinary := t.Started.UpgradedFrom != ""
	if !isNewBinary {
		t.finishUnneededTrial()
		return
	}

	trial := t.Started.Trial
	trial.Reached(time.Now())
	if err := trial.Failure(); err != nil {
		t.Log.Error("automatic rollback failed", "error", err)
	}
}

// finishUnneededTrial ends the trial of a binary that is not newly installed, unless an earlier call has ended it. The
// watchdog stays only if the binary is being observed.
func (t *Trial) finishUnneededTrial() {
	select {
	case <-t.Started.Trial.Over:
		return
	default:
	}

	if t.Started.RestoredOnTrial() {
		return // see JudgeRestored
	}
	if t.Started.Journal.Sealed() {
		return // that trial has failed, and the guard would take its end for a shutdown, and not start the other binary
	}

	if t.Started.Observed() {
		t.finish(watchdogStays)
	} else {
		t.finish(watchdogStops)
	}
}

// RecordUnreadable notifies the guard that the loop could not read the record. An outage is no reason to roll back, but
// if the cluster works without this process, the new binary is at fault. If this member was removed from the cluster,
// RecordUnreadable blocks until it has finished the trial. last is the last run that the member has seen.
func (t *Trial) RecordUnreadable(ctx context.Context, cause error, last runstate.Run) {
	for t.Started.OnTrial() && ctx.Err() == nil {
		isolation := t.diagnose(ctx, cause)
		if !isolation.Removed {
			t.Started.Trial.ShutOut(time.Now(), isolation.ShutOut)
			return
		}

		t.evaluateRemoved(ctx, &last)
		_ = wait.For(ctx, health.MaxAge) // the loop's condition notices a shutdown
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
		Binary:     v.Local.Digest,
		Run:        v.Run,
		Leads:      v.Leads() && !v.Standalone(),
		Standalone: v.Standalone(),

		FailingOnOthers: v.FailingOnOthers(),
	})
	t.Integrity.Observe(ctx, v)

	// Check the health of a binary on trial, in its turn or without one. The rest is observed even after an error.
	v.Local.Rejoin, err = t.observeRejoin(ctx, *v)
	if err == nil {
		v.Local.Trial, err = t.observeWithoutTurn(ctx, *v)
	}

	v.Local.Analysis = t.Canary.Result()
	t.updateWatch(ctx, *v)
	wait.Signal(t.observing)

	// The binary may have failed the check next-upgrade, and be left in place. t.stuck then says why.
	if v.Local.OnTrial && v.Local.CannotRollBack == "" {
		v.Local.CannotRollBack = t.stuck
	}

	// A soaking binary is healthy, but not accepted yet. Unless the analysis delays it, it waits only for MinHealthy.
	rejoin := v.Local.Rejoin
	awaitsMinHealthy := rejoin != nil && rejoin.Soaking && rejoin.AnalyzedUntil.IsZero()
	if awaitsMinHealthy {
		// SoakLeft must stay positive, because 0 means that the binary is not waiting.
		v.Local.SoakLeft = max(time.Millisecond, v.Run.Rules.MinHealthy-time.Since(t.soak.since))
	}
	return err
}

// observeRejoin checks the health of this newly restarted process, and returns the evidence on which the coordinator
// accepts the binary (the health gate). It returns nil unless this member's turn is waiting for that evidence.
func (t *Trial) observeRejoin(ctx context.Context, v decide.View) (*runstate.Rejoin, error) {
	ownTurn := v.Run.Turn(t.Self)
	if ownTurn == nil || ownTurn.State != tracking.Rejoining || ownTurn.NewBoot != t.Started.BootID {
		return nil, nil
	}

	reasonCode, problem, err := t.checkRejoin(ctx, &v, ownTurn)
	if err != nil {
		return nil, err
	}

	// The check next-upgrade may have left warnings for the transcript.
	for _, text := range t.warnings {
		t.addLine(ctx, v, decide.LineWarning, text)
	}
	t.warnings = nil
	t.Started.Trial.Judged(time.Now(), problem)

	rejoin := &runstate.Rejoin{
		Run:     v.Run.ID,
		Attempt: ownTurn.Attempt,
		Boot:    t.Started.BootID,
		Program: v.Local.Digest,
		Reason:  reasonCode,
		Trouble: problem.Why,
	}
	healthy := problem.Why == ""
	soaked := t.soak.Note(healthy, v.Run.Rules.MinHealthy)
	if healthy {
		t.observeSoaking(ctx, &v, ownTurn, rejoin, soaked)
	}
	rejoin.PutBackAt = t.reportedDeadline(v.Reports[t.Self].Rejoin)
	return rejoin, ctx.Err()
}

// checkRejoin records in the journal that the new binary has joined the cluster in ownTurn, and checks its health. It
// returns why the binary cannot be accepted, or a zero problem if it is healthy. The error is that of checkHealth.
func (t *Trial) checkRejoin(ctx context.Context, v *decide.View,
	ownTurn *tracking.Turn) (reason string, problem journal.Failure, err error) {
	limited, cancel := wait.Within(ctx, 5*time.Second)
	defer cancel()
	journalErr := t.recordProgress(limited, *ownTurn, v)
	if errors.Is(journalErr, journal.ErrRollingBack) {
		problem = journal.CauseOther.Failure("is rolling back to the previous binary: %s %s",
			v.TargetVersion(t.Self), t.journal().Why)
		return reasons.PuttingBack, problem, nil
	}
	if journalErr != nil {
		problem = journal.CauseOther.Failure("cannot write its journal %s: %v",
			binfile.JournalPath(t.Started.Program), swap.ErrnoOf(journalErr))
		return reasons.JournalNotWritable, problem, nil
	}

	t.checkLibraries(limited, v, ownTurn)
	return t.checkHealth(ctx, HealthCriteria{InCluster: true, MustBeReady: t.turnRequiresReadiness(v)})
}

// turnRequiresReadiness reports whether the new binary must be ready to pass the trial in its turn. It must, unless the
// run has waived readiness and the old binary was not ready either.
func (t *Trial) turnRequiresReadiness(v *decide.View) bool {
	saved := t.journal()
	wasReady := saved.Run == v.Run.ID && saved.WasReady
	return wasReady || !health.Waives(v.Run)
}

// observeSoaking adds to rejoin whether the binary, which is healthy in its turn own, is "soaking": it must stay
// healthy for longer, or be analyzed further, before it is accepted. soaked means that it has been healthy for
// MinHealthy.
func (t *Trial) observeSoaking(ctx context.Context, v *decide.View, own *tracking.Turn, rejoin *runstate.Rejoin,
	soaked bool) {
	// A wait for the analysis is reported to last at least as long as MinHealthy.
	until, awaits := t.extendForAnalysis(ctx, v, own, soaked)
	soakEnd := t.soak.since.Add(v.Run.Rules.MinHealthy)
	if !until.IsZero() && until.Before(soakEnd) {
		until = soakEnd
	}
	rejoin.AnalyzedUntil = until.UTC().Truncate(time.Second)
	rejoin.Awaits = awaits

	reportsMinHealthy := v.Fleet || !v.Standalone()
	awaitsMinHealthy := reportsMinHealthy && !soaked
	rejoin.Soaking = awaitsMinHealthy || !rejoin.AnalyzedUntil.IsZero()
}

// checkHealth returns why the running binary is unhealthy; problem is zero if it is healthy. If the record is
// unreadable, checkHealth returns an error instead, so that an outage does not count against the binary.
func (t *Trial) checkHealth(ctx context.Context,
	criteria HealthCriteria) (reason string, problem journal.Failure, err error) {
	reason, problem = t.CheckServing(ctx, criteria)
	healthy := reason == ""

	if failure := t.checkNextUpgrade(ctx, healthy); failure != "" {
		return reasons.PuttingBack, journal.CauseOther.Failure("%s", failure), ctx.Err()
	}

	// The cached record may be from before an outage, so read it before blaming the binary.
	if !healthy && criteria.InCluster {
		if _, err := t.Record.Revision(ctx); err != nil {
			return "", journal.Failure{}, err
		}
	}
	return reason, problem, ctx.Err()
}

// deadlineSlack is by how much the deadline of the trial may move before the report is written
// again. An application that is still starting may move it all the time.
const deadlineSlack = time.Minute

// reportedDeadline returns the time of the automatic rollback for this member's report. last is the evidence in the
// current report, or nil.
func (t *Trial) reportedDeadline(last *runstate.Rejoin) time.Time {
	deadline := t.deadline()
	if last == nil || last.Boot != t.Started.BootID {
		return deadline
	}

	// Avoid a write to the record each time the deadline shifts slightly.
	if deadline.Sub(last.PutBackAt).Abs() < deadlineSlack {
		return last.PutBackAt
	}
	return deadline
}

// deadline returns when the binary on trial will be rolled back unless it is accepted. It uses whole seconds in UTC, so
// the value is unchanged when read back from the record.
func (t *Trial) deadline() time.Time { return t.Started.RollbackDeadline().UTC().Truncate(time.Second) }

// recordProgress records in the journal how far the new binary has come in ownTurn: it has joined the cluster, or it
// has been accepted.
func (t *Trial) recordProgress(ctx context.Context, ownTurn tracking.Turn, v *decide.View) error {
	saved := t.journal()
	if saved.Phase == journal.PhaseReturning {
		return journal.ErrRollingBack
	}

	joinRecorded := saved.Phase == journal.PhaseRunning && saved.Run == v.Run.ID
	if ownTurn.State == tracking.Accepted {
		if joinRecorded && saved.Confirmed { // the acceptance is recorded too
			return nil
		}
		// Acceptance ends the trial, raises the machine's downgrade protection, and starts the observation.
		return t.recordAcceptance(ctx, ownTurn, v)
	}

	// The binary has joined, but is not accepted yet.
	if joinRecorded {
		return nil
	}

	// The old process skipped this cleanup after the rename, so that clients need not wait.
	if err := t.Binaries.Discard(ctx); err != nil {
		t.Log.Warn("cannot remove leftover installation files", "error", err)
	}
	return t.editJournal(func(j *journal.Journal) { t.noteRunningInTurn(j, ownTurn, v) })
}
