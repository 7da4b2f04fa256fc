package integrity

import (
	"context"
	"errors"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// observeSnapshotTrial begins this member's snapshot trial if it is due, and stores its outcome in v.Local.
func (m *Monitor) observeSnapshotTrial(ctx context.Context, v *decide.View) {
	noted := m.c.Started.Journal.Now().Bake.Snapshot
	m.mu.Lock()
	defer m.mu.Unlock()

	switch {
	case noted.Run == v.Run.ID && noted.Crashed: // an earlier process has begun the trial
		v.Local.Snapshot = decide.SnapshotCrashed
	case m.trialOf == v.Run.ID: // this process has begun it
		v.Local.Snapshot = m.outcome
	case v.SnapshotDue():
		m.trialOf = v.Run.ID
		m.outcome = ""
		go m.trySnapshot(ctx, v.Run.ID)
	case noted.Taking: // the last process was stopped meanwhile
		_ = m.noteSnapshotTrial(journal.SnapshotTrial{Run: noted.Run, Taking: false})
	}
}

// trySnapshot is the snapshot trial of run: it takes one snapshot if all checksums agree.
func (m *Monitor) trySnapshot(ctx context.Context, run string) {
	outcome := m.compareForSnapshot(ctx)
	if outcome == "" {
		outcome = m.takeSnapshotInTime(ctx, run)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if m.trialOf == run && ctx.Err() == nil {
		m.outcome = outcome
		m.c.Wake()
	}
}

// compareForSnapshot returns the outcome of the snapshot trial if the checksums forbid the snapshot, and otherwise "".
func (m *Monitor) compareForSnapshot(ctx context.Context) decide.SnapshotOutcome {
	if !m.Checksums() {
		return ""
	}

	result, err := m.compareWithRetries(ctx, anyVoter)
	if err == nil && len(result.different) == 0 {
		return ""
	}
	m.c.Log.Warn("the checksums were not found equal, so no snapshot is tried",
		"differ", result.different, "error", err)

	switch {
	case len(result.upgraded) > 0: // members with the new version differ from each other
		m.markOutvoted(ctx, result)
		return decide.SnapshotNewDiffers
	case len(result.equal) > 0: // only old members differ, and another member confirms this one
		return decide.SnapshotOldDiffers
	}
	return decide.SnapshotUnverified
}

// takeSnapshotInTime waits at most limits.SnapshotTimeout for takeSnapshot. It returns "" if ctx is done first.
func (m *Monitor) takeSnapshotInTime(ctx context.Context, run string) decide.SnapshotOutcome {
	done := make(chan decide.SnapshotOutcome, 1)
	go func() { done <- m.takeSnapshot(run) }()

	select {
	case outcome := <-done:
		return outcome
	case <-time.After(limits.SnapshotTimeout):
		return decide.SnapshotSlow
	case <-ctx.Done():
		return ""
	}
}

// takeSnapshot takes the one snapshot by which run tests this binary, and returns the outcome.
func (m *Monitor) takeSnapshot(run string) decide.SnapshotOutcome {
	takeErr := m.announceSnapshotAttempt(run)
	m.forgetPersistError()
	if takeErr == nil {
		takeErr = m.observer.TakeOne()
		// On error, the change holds in memory, and is saved with the next one.
		_ = m.noteSnapshotTrial(journal.SnapshotTrial{Run: run, Taking: false})
	}
	return m.outcomeOfSnapshot(takeErr)
}

// announceSnapshotAttempt records in the journal that run is about to take a snapshot, so that a crash is attributed to
// the attempt. After an error, no snapshot may be taken.
func (m *Monitor) announceSnapshotAttempt(run string) error {
	if !m.SeesRaft() {
		return errors.ErrUnsupported
	}
	return m.noteSnapshotTrial(journal.SnapshotTrial{Run: run, Taking: true})
}

// forgetPersistError clears the error from writing an earlier snapshot, so that it is not attributed to the next one.
func (m *Monitor) forgetPersistError() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.persistErr = nil
}

// outcomeOfSnapshot logs any failure of the snapshot trial, and returns its outcome. takeErr is the error from
// requesting the snapshot. An error from writing it takes precedence, since that is the binary's fault.
func (m *Monitor) outcomeOfSnapshot(takeErr error) decide.SnapshotOutcome {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.persistErr != nil {
		m.c.Log.Error("this binary cannot write a snapshot", "error", m.persistErr)
		return decide.SnapshotFailed
	}
	if takeErr != nil {
		m.c.Log.Warn("the snapshot of the trial was not taken", "error", takeErr)
		return decide.SnapshotRefused
	}
	return decide.SnapshotTaken
}

// noteSnapshotTrial records trial in the journal. While trial.Taking is set, a crash is that of the snapshot trial.
func (m *Monitor) noteSnapshotTrial(trial journal.SnapshotTrial) error {
	return m.c.Started.Journal.Note(func(j *journal.Journal) { j.Bake.Snapshot = trial })
}
