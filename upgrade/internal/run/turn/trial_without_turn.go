package turn

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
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
	_, member := v.MemberOf(t.Self)
	state, err := t.evaluate(ctx, &v, member)
	state.Checked = t.c.Checker.result(v.Run.ID)
	return &state, err
}

// evaluate checks the health of a binary whose trial no coordinator will decide, for example because the run has ended,
// and returns the state of that trial. If member is set, the binary must also have caught up with the cluster. v holds
// the last known run.
func (t *Trial) evaluate(ctx context.Context, v *decide.View, member bool) (decide.Trial, error) {
	j := t.journal()
	r := v.Run
	if j.Phase == journal.PhaseReplacing { // no turn has recorded that the new binary runs
		if err := t.editJournal(func(j *journal.Journal) { j.Phase = journal.PhaseRunning }); err != nil {
			t.Log.Warn("cannot write the journal", "error", err)
		}
	}
	// As in its turn, the binary need not be ready if the previous one was not.
	skipped := j.Run == r.ID && health.Waives(r) || j.Run != r.ID && v.TargetWaivesReadiness()
	// Nor need an outdated binary, which is too old to serve its fleet's clients and may never become ready.
	waived := !j.WasReady && (j.IsRollback() || skipped) || v.Outdated() != ""
	_, problem, err := t.checkHealth(ctx, member, !waived)
	if err != nil {
		return decide.Trial{}, err
	}
	t.Started.Trial.Judged(time.Now(), problem)
	// Without rules there is no automatic rollback, and the trial still has to end.
	rules := journal.Guard{Confirm: t.c.Limits.confirmTimeout(time.Nanosecond), MinHealthy: t.c.Limits.MinHealthy}
	if j.Guard != nil {
		rules = *j.Guard
	}
	state := decide.Trial{RollbackAt: t.deadline()}
	// Passed: healthy for MinHealthy. Stays: it has not passed by its deadline, but cannot be rolled back.
	state.Passed, state.Stays = t.Started.Standing(rules)
	if state.Passed {
		until, _ := t.extendForAnalysis(ctx, v, nil, true)
		state.Passed = until.IsZero()
	}
	return state, nil
}

// evaluateRemoved runs one health check for the trial of a member that was removed from the cluster, and so cannot read
// the record. It ends the trial once there is a verdict.
func (t *Trial) evaluateRemoved(ctx context.Context, last *tracking.Run) {
	t.Started.Trial.Reached(time.Now()) // there is no outage to wait out
	state, err := t.evaluate(ctx, &decide.View{Run: *last}, false)
	if s := state.Verdict(); err == nil && s.Do != decide.ActNothing {
		err = t.End(ctx, &decide.View{}, s.Do == decide.ActAccept)
	}
	if err != nil && ctx.Err() == nil {
		t.Log.Warn("cannot end the trial", "error", err)
	}
}

// End ends a new binary's trial that no coordinator will decide, for example because the run has ended. The binary
// stays installed, and the trial's automatic rollback is disarmed. The machine's downgrade protection is raised only if
// accepted is set. v is zero if the record is unknown.
func (t *Trial) End(ctx context.Context, v *decide.View, accepted bool) error {
	if !accepted && t.yieldToOldProcess(ctx) {
		return context.Cause(ctx)
	}

	var bake journal.Bake
	if accepted {
		bake = t.detachedBake(ctx, v)
	}
	err := t.editJournal(func(j *journal.Journal) {
		j.Phase = journal.PhaseRunning
		j.Confirmed = true
		j.NoteReadable("") // lift any ban on rollbacks that the application's Readable hook caused
		if accepted {
			j.Accept()
			j.Bake = bake
		}
	})
	if err != nil {
		return fmt.Errorf("upgrade: end the trial: %w", err)
	}
	version := t.Started.Identity.Version
	if accepted {
		t.Log.Info("trial passed outside a run: this binary was healthy, and stays installed", "version", version)
	} else {
		t.Log.Warn("trial ended without acceptance: a rollback takes over, or none is possible", "version", version)
	}
	t.Started.Watchdog.Over()
	t.WatchBake(ctx)
	t.finish(true)
	return nil
}

// yieldToOldProcess makes this process exit if the old one of a hand-over still has all clients, and reports whether the
// exit has begun. Ending the trial instead would pass the clients to a process that is not ready.
func (t *Trial) yieldToOldProcess(ctx context.Context) bool {
	warmingUp := t.c.Sockets != nil && t.c.Sockets.Deferred()
	if !warmingUp || !t.Started.MayReject() {
		return false
	}

	why := journal.CauseOther.Failure("was not ready yet when a rollback was requested")
	why.Unexplained = true
	t.Started.Reject(why)
	return wait.For(ctx, parkTimeout) != nil // the guard ends ctx, unless it fails
}

// trialBlocks reports whether a trial prevents this member from running its checks for the rollback r. That happens if
// r targets a version before the previous binary: the checks would replace the previous binary, which the trial may
// still need.
func (p *Parts) trialBlocks(r *tracking.Run) bool {
	s := p.Started
	to := r.Archive.Version
	return s.OnTrial() && to != s.UpgradedFrom && to != s.Identity.Version && slices.Contains(p.Binaries.Kept(), to)
}

// endForRollback ends the current trial without accepting the binary, if that trial blocks the rollback in v.Run. It
// does if the rollback goes further back than the previous binary, which the trial would still need.
func (t *Trial) endForRollback(ctx context.Context, v *decide.View) error {
	if !t.trialBlocks(&v.Run) {
		return nil
	}
	return t.End(ctx, v, false)
}
