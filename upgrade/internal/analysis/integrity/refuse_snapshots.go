package integrity

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// snapshots is the part of a Monitor that refuses and tries snapshots. Monitor.mu guards it.
type snapshots struct {
	unproven  bool      // the running binary has not yet run on all members
	unchecked bool      // this process may apply a newer leader's entries, and has not checked its role or state yet
	followed  string    // the upgrade in which this old binary last followed an upgraded leader; "" once a run finishes
	stage     string    // the last decide.View.TrialStage
	postponed time.Time // snapshots are refused until then; zero if there is no reason to

	trialOf    string // the run whose snapshot trial this process has begun
	outcome    decide.SnapshotOutcome
	persistErr error // the result of the last Persist
}

// PostponeAtStart refuses snapshots until the process s has a Monitor, if a trial may be under way. An application may
// let raft run for a long time before it creates the engine, for example until the log is replayed.
func PostponeAtStart(s *guard.Started) {
	unproven, unchecked := risksAtStart(s)
	if unproven || unchecked {
		replica.PostponeFromReplay(limits.MaxSnapshotDelay)
	}
}

// risksAtStart reports, from the journal alone, whether the binary of s may not have run on all members yet, and whether
// it may be an old one that applies the entries of a newer leader.
func risksAtStart(s *guard.Started) (unproven, unchecked bool) {
	state := s.Journal.Now()
	observedUpgrade := s.Observed() && !state.Bake.Restored
	unproven = onTrial(s) || observedUpgrade

	followsNewerLeader := state.Escape.Armed || state.Mixed.Followed
	uncomparedRollback := s.OnTrial() && comparesAfterRollback(s)
	unchecked = followsNewerLeader || uncomparedRollback
	return unproven, unchecked
}

// onTrial reports whether an upgrade has installed the running binary, and has not accepted it yet.
func onTrial(s *guard.Started) bool { return s.OnTrial() && !s.Journal.Now().IsRollback() }

// observeRun updates, from v, the fields by which postponeSnapshots decides whether a snapshot could make a wrong state
// permanent.
func (m *Monitor) observeRun(v *decide.View) {
	unproven := m.isUnproven(v)
	mixed := m.updateMixed(v)
	restored := m.findRestoration(v)

	m.mu.Lock()
	defer m.mu.Unlock()

	m.unproven = unproven // the running binary has not yet run on all members
	if !unproven {
		m.clearSuspicion()
	}

	m.noteRestoration(restored, v)
	m.noteMixed(mixed, &v.Run)
	m.noteTrialStage(v.TrialStage())
}

// A restoration says which kinds of rollback have restored the running binary, and call for a comparison of replicas.
type restoration struct {
	byRun   bool // the current, unfinished run
	locally bool // a local rollback without a run
}

// findRestoration determines which kinds of rollback have restored the running binary.
func (m *Monitor) findRestoration(v *decide.View) restoration {
	started := m.c.Started
	runHasRolledBack := started.Journal.Now().Rollback.Run == v.Run.Chain()
	return restoration{
		byRun:   comparesAfterRollback(started) && runHasRolledBack && v.Run.Status != tracking.Finished,
		locally: v.ComparesAfterLocalRollback(started.PutBackFrom),
	}
}

// noteRestoration records whether the running binary was restored, and whether its replica has yet to be compared with
// the others. The caller holds m.mu.
func (m *Monitor) noteRestoration(restored restoration, v *decide.View) {
	m.restored = restored.byRun || restored.locally
	if restored.locally {
		m.unchecked = !m.verifying.ended() // the comparison runs in the background
	} else {
		m.unchecked = restored.byRun && v.Local.OnTrial // the comparison is part of the trial
	}
}

// noteTrialStage records the stage of the run. A new stage renews the time for which snapshots are refused. The caller
// holds m.mu.
func (m *Monitor) noteTrialStage(stage string) {
	if stage != "" && stage != m.stage {
		m.postponed = time.Time{}
	}
	m.stage = stage
}

// noteMixed notes the unfinished upgrade, if any, that has left this member on its old binary, and whether the member
// has followed an upgraded leader in it. run is the current run. The caller holds m.mu.
func (m *Monitor) noteMixed(upgrade journal.Mixed, run *runstate.Run) {
	m.followed = ""
	if upgrade.Followed {
		m.followed = upgrade.Run
	}

	m.mixed = upgrade.Run
	if run.GoesBack() || run.Kind == tracking.KindRollback { // the release is being left, and is no reference
		m.mixed = ""
	}
}

// isUnproven reports whether an upgrade has installed the running binary, and it has not run on all members yet.
func (m *Monitor) isUnproven(v *decide.View) bool {
	analysis := m.c.Started.Journal.Now().Analysis
	if onTrial(m.c.Started) {
		return true
	}

	upgraded := analysis.ID != "" && string(analysis.New) == v.Local.Digest
	return upgraded && !decide.Proven(&v.Run, analysis.Run, v.Local.Version)
}

// updateMixed returns the unfinished upgrade that has left this member on its old binary, or the zero value if there is
// none. It also stores that upgrade in the journal, for the next process.
func (m *Monitor) updateMixed(v *decide.View) journal.Mixed {
	store := m.c.Started.Journal
	running := archive.Digest(v.Local.Digest)
	stored := store.Now().Mixed

	updated := nextMixed(v, stored, running)

	if updated != stored {
		if err := store.Note(func(j *journal.Journal) { j.Mixed = updated }); err != nil {
			m.c.Log.Warn("cannot record in the journal that the versions differ", "error", err)
		}
	}

	if updated.Old != running { // the entry is empty, or is about another binary
		return journal.Mixed{}
	}
	return updated
}

// nextMixed returns the journal entry that replaces stored, given the run in v and the digest of the running binary.
func nextMixed(v *decide.View, stored journal.Mixed, running archive.Digest) journal.Mixed {
	hasFollowedUpgradedLeader := stored.Followed && stored.Old == running
	switch {
	case v.FollowsRelease(): // this old binary follows an upgraded leader, or is about to
		return journal.Mixed{Run: v.Run.Chain(), Old: running, Followed: true}
	case v.Run.Status == tracking.Finished:
		return journal.Mixed{}
	case v.LeftOnOldVersion() && !hasFollowedUpgradedLeader: // an entry with Followed must not be overwritten
		return journal.Mixed{Run: v.Run.Chain(), Old: running}
	}
	return stored
}

// postponeSnapshots refuses the replica's snapshots, for at most limits.MaxSnapshotDelay, while one could make a wrong
// state permanent. Otherwise it allows them again. The limit keeps a paused run from filling the disk with the log.
func (m *Monitor) postponeSnapshots() {
	m.mu.Lock()
	defer m.mu.Unlock()

	underNewerLeader := m.unchecked || m.followed != ""
	healableDamage := m.causedDamage() && !m.damage.Snapshotted
	risky := m.unproven || underNewerLeader || healableDamage

	if !risky {
		m.postponed = time.Time{}
	} else if m.postponed.IsZero() { // the limit counts from the first refusal
		m.postponed = time.Now().Add(limits.MaxSnapshotDelay)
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
