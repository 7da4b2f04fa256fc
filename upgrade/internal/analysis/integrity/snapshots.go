package integrity

import (
	"context"
	"errors"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// snapshots is the part of a Monitor that refuses and tries snapshots. Monitor.mu guards it.
type snapshots struct {
	unproven  bool   // the running binary has not yet run on all members
	escapes   bool   // this process may apply the entries of a newer leader, and has not checked its role or state yet
	followed  string // the upgrade in which this old binary last followed an upgraded leader; "" once a run has finished
	stage     string
	postponed time.Time

	trialOf    string // the run whose snapshot trial this process has begun
	outcome    decide.SnapshotOutcome
	persistErr error // the result of the last Persist
}

// PostponeAtStart refuses snapshots until the process s has a Monitor, if a trial may be under way. An application may
// let raft run for a long time before it creates the engine, for example until the log is replayed.
func PostponeAtStart(s *guard.Started) {
	if unproven, escapes := risksAtStart(s); unproven || escapes {
		replica.PostponeFromReplay(limits.MaxSnapshotDelay)
	}
}

// risksAtStart reports, from the journal alone, whether the binary of s may not have run on all members yet, and whether
// it may be an old one that applies the entries of a newer leader.
func risksAtStart(s *guard.Started) (unproven, escapes bool) {
	j := s.Journal.Now()
	observedUpgrade := s.Observed() && !j.Bake.Restored
	uncompared := s.OnTrial() && comparesAfterRollback(s)
	return onTrial(s) || observedUpgrade, j.Escape.Armed || j.Mixed.Followed || uncompared
}

// onTrial reports whether an upgrade has installed the running binary, and has not accepted it yet.
func onTrial(s *guard.Started) bool { return s.OnTrial() && !s.Journal.Now().IsRollback() }

// observeRun determines from v whether a snapshot could make a wrong state permanent.
func (m *Monitor) observeRun(v *decide.View) {
	a := m.c.Started.Journal.Now().Analysis
	unproven := onTrial(m.c.Started) || string(a.New) == v.Local.Digest && a.ID != "" && !decide.Proven(&v.Run, a.Run, v.Local.Version)
	mixed := m.updateMixed(v)
	ownRollback := m.c.Started.Journal.Now().Rollback.Run == v.Run.Chain()
	restoredByRun := comparesAfterRollback(m.c.Started) && ownRollback && v.Run.Status != tracking.Finished
	restoredLocally := v.ComparesAfterLocalRollback(m.c.Started.PutBackFrom)

	m.mu.Lock()
	defer m.mu.Unlock()
	m.restored = restoredByRun || restoredLocally
	m.unproven = unproven
	m.escapes = restoredByRun && v.Local.OnTrial
	if restoredLocally {
		m.escapes = !m.verifying.ended()
	}
	if !unproven {
		m.clearSuspicion()
	}

	m.mixed = mixed.Run
	m.followed = ""
	if mixed.Followed {
		m.followed = mixed.Run
	}
	if v.Run.GoesBack() || v.Run.Kind == tracking.KindRollback { // the release is being left, and is no reference
		m.mixed = ""
	}
	if stage := v.TrialStage(); stage != m.stage {
		m.stage = stage
		if stage != "" {
			m.postponed = time.Time{}
		}
	}
}

// updateMixed returns this member's role as an old voter, and keeps it in the journal for the next process.
func (m *Monitor) updateMixed(v *decide.View) journal.Mixed {
	store := m.c.Started.Journal
	running := archive.Digest(v.Local.Digest)
	was := store.Now().Mixed

	role := was
	switch {
	case v.FollowsRelease():
		role = journal.Mixed{Run: v.Run.Chain(), Old: running, Followed: true}
	case v.Run.Status == tracking.Finished:
		role = journal.Mixed{}
	case v.LeftOnOldVersion() && !(was.Followed && was.Old == running):
		role = journal.Mixed{Run: v.Run.Chain(), Old: running}
	}
	if role != was {
		if err := store.Note(func(j *journal.Journal) { j.Mixed = role }); err != nil {
			m.c.Log.Warn("cannot record in the journal that the versions differ", "error", err)
		}
	}

	if role.Old != running {
		return journal.Mixed{}
	}
	return role
}

// postponeSnapshots refuses the replica's snapshots, for at most limits.MaxSnapshotDelay, while one could make a wrong state
// permanent. That applies to an unproven binary, to an old one under an upgraded leader, and after damage that no
// snapshot contains yet. Otherwise it allows them again.
func (m *Monitor) postponeSnapshots() {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch wanted := m.unproven || m.escapes || m.followed != "" || m.causedDamage() && !m.damage.Snapshotted; {
	case wanted && m.postponed.IsZero():
		m.postponed = time.Now().Add(limits.MaxSnapshotDelay)
	case !wanted:
		m.postponed = time.Time{}
	}
	m.observer.Postpone(m.postponed)
}

// ExcuseRefusal returns stop, the application's Stop hook, without the error of a call in which a snapshot was refused.
// That error would be reported as cut work.
func (m *Monitor) ExcuseRefusal(stop func(context.Context) error) func(context.Context) error {
	if stop == nil || m.observer == nil {
		return stop
	}
	return func(ctx context.Context) error {
		before := m.observer.Refusals()
		err := stop(ctx)
		if err != nil && m.observer.Refusals() > before {
			m.c.Log.Warn("a snapshot was refused during Stop, so its error is only logged", "error", err)
			return nil
		}
		return err
	}
}

// observeSnapshotTrial begins this member's snapshot trial if it is due, and stores its outcome in v.Local.
func (m *Monitor) observeSnapshotTrial(ctx context.Context, v *decide.View) {
	noted := m.c.Started.Journal.Now().Bake.Snapshot
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case noted.Run == v.Run.ID && noted.Crashed:
		v.Local.Snapshot = decide.SnapshotCrashed
	case m.trialOf == v.Run.ID:
		v.Local.Snapshot = m.outcome
	case v.SnapshotDue():
		m.trialOf = v.Run.ID
		m.outcome = ""
		go m.trySnapshot(ctx, v.Run.ID)
	case noted.Taking: // the last process was stopped meanwhile
		_ = m.noteTaking(noted.Run, false)
	}
}

// trySnapshot is the snapshot trial of run: it takes one snapshot if all checksums agree.
func (m *Monitor) trySnapshot(ctx context.Context, run string) {
	outcome := m.compareForSnapshot(ctx)
	if outcome == "" {
		done := make(chan decide.SnapshotOutcome, 1)
		go func() { done <- m.takeSnapshot(run) }()
		select {
		case outcome = <-done:
		case <-time.After(limits.SnapshotTimeout):
			outcome = decide.SnapshotSlow
		case <-ctx.Done():
		}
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
	c, err := m.compareWithRetries(ctx, func(peer.Reply) bool { return true })
	if err == nil && len(c.other) == 0 {
		return ""
	}
	m.c.Log.Warn("the checksums were not found equal, so no snapshot is tried", "differ", c.other, "error", err)
	switch {
	case len(c.upgraded) > 0:
		m.markOutvoted(ctx, c)
		return decide.SnapshotNewDiffers
	case len(c.equal) > 0:
		return decide.SnapshotOldDiffers
	}
	return decide.SnapshotUnverified
}

// takeSnapshot takes the snapshot of the trial. The journal records that in advance, because a crash could not.
func (m *Monitor) takeSnapshot(run string) decide.SnapshotOutcome {
	err := errors.ErrUnsupported
	if m.SeesRaft() {
		err = m.noteTaking(run, true)
	}
	m.mu.Lock()
	m.persistErr = nil
	m.mu.Unlock()
	if err == nil {
		err = m.observer.TakeOne()
		_ = m.noteTaking(run, false) // the change holds in memory, and is saved with the next one
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.persistErr != nil:
		m.c.Log.Error("this binary cannot write a snapshot", "error", m.persistErr)
		return decide.SnapshotFailed
	case err != nil:
		m.c.Log.Warn("the snapshot of the trial was not taken", "error", err)
		return decide.SnapshotRefused
	}
	return decide.SnapshotTaken
}

// noteTaking records in the journal whether a crash is now that of the snapshot trial of run.
func (m *Monitor) noteTaking(run string, taking bool) error {
	return m.c.Started.Journal.Note(func(j *journal.Journal) { j.Bake.Snapshot = journal.SnapshotTrial{Run: run, Taking: taking} })
}
