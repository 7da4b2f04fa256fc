package turn

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// observeWithoutTurn evaluates a binary that is still on trial but has no turn, because the run has ended or this
// member was removed. The member then decides in place of the coordinator. In any other case it returns nil.
func (t *Trial) observeWithoutTurn(ctx context.Context, v decide.View) (*decide.Trial, error) {
	if !v.Local.OnTrial || !v.LostTurn() {
		return nil, nil
	}

	_, inCluster := v.MemberOf(t.Self)
	state, err := t.evaluate(ctx, &v, inCluster)
	state.Checked = t.c.Checker.result(v.Run.ID)
	return &state, err
}

// evaluate checks the health of a binary whose trial no coordinator will decide, for example because the run has ended,
// and returns the state of that trial. If inCluster is set, the binary must also have caught up with the cluster. v
// holds the last known run.
func (t *Trial) evaluate(ctx context.Context, v *decide.View, inCluster bool) (decide.Trial, error) {
	saved := t.journal()
	if saved.Phase == journal.PhaseReplacing { // no turn has recorded that the new binary runs
		err := t.editJournal(func(j *journal.Journal) { j.Phase = journal.PhaseRunning })
		if err != nil {
			t.Log.Warn("cannot write the journal", "error", err)
		}
	}

	_, problem, err := t.checkHealth(ctx, HealthCriteria{InCluster: inCluster, MustBeReady: mustBeReady(v, &saved)})
	if err != nil {
		return decide.Trial{}, err
	}
	t.Started.Trial.Judged(time.Now(), problem)

	// The trial passes once the binary has been healthy for MinHealthy. A binary that misses its deadline "stays" if it
	// cannot be rolled back.
	rules := t.savedOrShortestRules(&saved)
	state := decide.Trial{RollbackAt: t.deadline()}
	state.Passed, state.Stays = t.Started.Standing(rules)

	// Canary analysis may prolong a trial that has otherwise passed.
	if state.Passed {
		const soaked = true
		analyzedUntil, _ := t.extendForAnalysis(ctx, v, nil, soaked)
		state.Passed = analyzedUntil.IsZero() // zero means that the analysis needs no more time
	}
	return state, nil
}

// savedOrShortestRules returns the rules of the trial from the journal saved. Without any, there is no automatic
// rollback, but the trial still has to end. It then gets the shortest timeout: that of a server that starts instantly.
func (t *Trial) savedOrShortestRules(saved *journal.Journal) journal.Guard {
	if saved.Guard != nil {
		return *saved.Guard
	}
	return journal.Guard{
		Confirm:    t.c.Limits.confirmTimeout(time.Nanosecond),
		MinHealthy: t.c.Limits.MinHealthy,
		Longest:    t.c.Limits.MemberTimeout,
	}
}

// mustBeReady reports whether a binary that is on trial without a turn must pass the Ready hook. saved is its journal.
func mustBeReady(v *decide.View, saved *journal.Journal) bool {
	// An outdated binary is too old to serve its fleet's clients, and may never become ready.
	if v.Outdated() != "" {
		return false
	}
	if saved.WasReady {
		return true
	}

	// The previous binary was not ready. As in its turn, this one need not be either, if its run waived readiness.
	if saved.IsRollback() {
		return false
	}
	if saved.Run == v.Run.ID {
		return !health.Waives(v.Run)
	}
	return !v.TargetWaivesReadiness()
}

// evaluateRemoved runs one health check for the trial of a member that was removed from the cluster, and so cannot read
// the record. It ends the trial once there is a verdict.
func (t *Trial) evaluateRemoved(ctx context.Context, last *runstate.Run) {
	t.Started.Trial.Reached(time.Now()) // there is no outage to wait out

	const inCluster = false
	state, err := t.evaluate(ctx, &decide.View{Run: *last}, inCluster)
	verdict := state.Verdict().Do
	if err == nil && verdict != decide.ActNothing {
		err = t.End(ctx, &decide.View{}, verdict == decide.ActAccept)
	}
	if err != nil && ctx.Err() == nil {
		t.Log.Warn("cannot end the trial", "error", err)
	}
}

// End ends a new binary's trial that no coordinator will decide, for example because the run has ended. The binary
// stays installed, and the trial's automatic rollback is disarmed. The machine's downgrade protection is raised only if
// accepted is set. v is zero if the record is unknown.
func (t *Trial) End(ctx context.Context, v *decide.View, accepted bool) error {
	if accepted {
		return t.acceptWithoutTurn(ctx, v)
	}
	if t.yieldToOldProcess(ctx) {
		return context.Cause(ctx)
	}

	if err := t.editJournal(noteTrialEnded); err != nil {
		return fmt.Errorf("upgrade: end the trial: %w", err)
	}
	t.Log.Warn("trial ended without acceptance: a rollback takes over, or none is possible",
		"version", t.Started.Identity.Version)
	t.beginObservation(ctx)
	return nil
}

// acceptWithoutTurn ends a trial that has passed outside a turn, and raises the machine's downgrade protection.
func (t *Trial) acceptWithoutTurn(ctx context.Context, v *decide.View) error {
	bake := t.detachedBake(ctx, v)
	err := t.editJournal(func(j *journal.Journal) {
		noteTrialEnded(j)
		j.Accept()
		j.Bake = bake
	})
	if err != nil {
		return fmt.Errorf("upgrade: end the trial: %w", err)
	}

	t.Log.Info("trial passed outside a run: this binary was healthy, and stays installed",
		"version", t.Started.Identity.Version)
	t.beginObservation(ctx)
	return nil
}

// noteTrialEnded notes in j that the trial is over, and that its binary stays installed.
func noteTrialEnded(j *journal.Journal) {
	j.Phase = journal.PhaseRunning
	j.Confirmed = true
	j.NoteReadable("") // lift any ban on rollbacks that the application's Readable hook caused
}

// yieldToOldProcess makes this process exit if the old one of a hand-over has the clients, and reports whether
// the exit has begun. Ending the trial instead would pass the clients to a process that cannot serve them.
func (t *Trial) yieldToOldProcess(ctx context.Context) bool {
	aside := t.c.Sockets != nil && t.c.Sockets.WhyAside() != ""
	if !aside || !t.Started.MayReject() {
		return false
	}

	why := journal.CauseOther.Failure("was not serving when a rollback was requested")
	why.Unexplained = true
	t.Started.Reject(why)
	return wait.For(ctx, parkTimeout) != nil // the guard ends ctx, unless it fails
}

// trialBlocks reports whether a trial prevents this member from running its checks for the rollback run. That happens
// if run targets a version before the previous binary: the checks would replace the previous binary, which the trial
// may still need.
func (p *Parts) trialBlocks(run *runstate.Run) bool {
	if !p.Started.OnTrial() {
		return false
	}

	to := run.Archive.Version
	runningOrPrevious := to == p.Started.Identity.Version || to == p.Started.UpgradedFrom
	return !runningOrPrevious && slices.Contains(p.Binaries.Kept(), to)
}

// endForRollback ends the current trial without accepting the binary, if that trial blocks the rollback in v.Run. It
// does if the rollback goes further back than the previous binary, which the trial would still need.
func (t *Trial) endForRollback(ctx context.Context, v *decide.View) error {
	if !t.trialBlocks(&v.Run) {
		return nil
	}
	const accepted = false
	return t.End(ctx, v, accepted)
}
