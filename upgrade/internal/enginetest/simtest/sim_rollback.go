package simtest

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// ranOnAll appends version to the history of versions that ran on all members, unless it is already the latest. The
// simulation checks the targets of rollbacks against that history.
func (w *world) ranOnAll(version string) {
	if i := len(w.ran) - 1; i < 0 || w.ran[i] != version {
		w.ran = append(w.ran, version)
	}
}

const returnsDuringUpgrade = "a release that was rolled back returns during an upgrade"

// noteRunStart adds the version that all members run to the history of valid rollback targets, if the change from old
// to now starts a run. That version may be missing if the previous run was cancelled just after the last member
// installed it. If that member is still on trial, it may yet roll back, so an upgrade adds the version at its first turn.
func (w *world) noteRunStart(old, now runstate.Run) {
	begins := now.Status == tracking.Working && (old.ID != now.ID || old.Status != now.Status)
	all := w.machines[w.order[0]].Version()
	if now.Kind != tracking.KindRollback {
		onTrial := slices.ContainsFunc(w.currentMembers(), func(m *machine) bool { return m.trial.on })
		grants := len(now.Turns) > len(old.Turns) && all != now.Archive.Version
		begins = (begins || grants) && !onTrial
	}
	if !begins || !w.allRun(all) {
		return
	}

	// The trial of a rollback has failed since the start of the upgrade, and has brought back the release that the
	// operator had left. That is no target.
	returned := now.Kind != tracking.KindRollback && w.machines[w.order[0]].rolledBackAt.After(now.Started)
	if returned && slices.Contains(versions, now.From) && all > now.From {
		w.seen[returnsDuringUpgrade]++
		all = now.From
	}
	w.ranOnAll(all)
}

const skipsRejectedRelease = "a rollback skips a release that an earlier one began to leave"

// checkRollbackTarget checks that a new rollback targets the last version that ran on all members before the current
// one, and that no rollback has begun to leave since.
func (w *world) checkRollbackTarget(now runstate.Run) {
	if all := w.machines[w.order[0]].Version(); w.allRun(all) {
		w.ranOnAll(all)
	}
	last := w.ran[len(w.ran)-1]
	if !w.allRun(last) && !w.lackOnlyNewcomers(last) {
		// An upgrade from last is incomplete, so last itself is the target and must not be skipped below.
		last = ""
	}
	for _, version := range slices.Backward(w.ran) {
		if version == last {
			continue
		}
		rejected := slices.Contains(w.left, version) && slices.Contains(now.Rejected, version)
		if rejected && now.Archive.Version != version {
			w.seen[skipsRejectedRelease]++
			continue
		}
		if now.Archive.Version != version {
			w.violate("18: run %s goes back to %s, and %s ran on all members last: %v", now.ID, now.Archive.Version, version, w.ran)
		}
		return
	}
	w.violate("18: run %s goes back to %s, and nothing else has run on all members", now.ID, now.Archive.Version)
}

// finishesOrUndoesRollback reports whether the rollback now finishes the abandoned rollback old, or returns by name
// to the version that old has left.
func (w *world) finishesOrUndoesRollback(old, now runstate.Run) bool {
	if old.Kind != tracking.KindRollback {
		return false
	}
	finishes := now.Archive.Version == old.Archive.Version && old.Reason != ""
	undoes := now.Archive.Version == old.From && w.mayNameTarget
	return finishes || undoes
}

// lackOnlyNewcomers reports whether every member without version has never had it installed, as is the case for members
// that joined with an older version. If so, version still counts as the cluster's current one when a rollback target is
// checked.
func (w *world) lackOnlyNewcomers(version string) bool {
	return !slices.ContainsFunc(w.currentMembers(), func(m *machine) bool {
		return m.Version() != version && slices.Contains(m.everInstalled, version)
	})
}

// checkPendingRollback checks a rollback that is requested while the upgrade now is in progress. Its target must be the
// last version that ran on all members before that upgrade.
func (w *world) checkPendingRollback(now runstate.Run) {
	if all := w.machines[w.order[0]].Version(); w.allRun(all) && all != now.Archive.Version {
		w.ranOnAll(all)
	}
	last := w.ran[len(w.ran)-1]
	if n := len(w.ran); n > 1 && last == now.Archive.Version && !slices.Contains(now.Ran, last) {
		// All have the new version, but no run has finished with it, so a member may still be on trial.
		last = w.ran[n-2]
	}
	left := last != now.Archive.Version && slices.Contains(now.Rejected, last)
	if n := len(w.ran); n > 1 && last == w.ran[n-1] && left {
		last = w.ran[n-2] // a rollback has begun to leave the last version
	}
	if now.Back.To != last {
		w.violate("18: run %s is to be followed by a rollback to %s, and %s ran on all members last: %v", now.ID, now.Back.To, last, w.ran)
	}
}

// checkFollowingRollback checks that now is the rollback for which the run old was cancelled.
func (w *world) checkFollowingRollback(old, now runstate.Run) {
	if now.ID != old.Back.Run || now.Kind != tracking.KindRollback || now.Archive.Version != old.Back.To {
		w.violate("20: run %s was cancelled to go back to %s with %s, and %s %s to %s follows", old.ID, old.Back.To, old.Back.Run, now.Kind, now.ID, now.Archive.Version)
	}
	w.seen["gone back now"]++
	if now.Status == tracking.Finished {
		w.seen["nothing to take back"]++
		if !w.allRun(now.Archive.Version) {
			w.violate("8: run %s finds nothing to take back, and not all run %s", now.ID, now.Archive.Version)
		}
	}
}

// checkInstalled checks the binary that p has just installed, and adds its version to the machine's history. A
// requested rollback must install a version that ran there before, and a local one must keep the binary that it
// replaces.
func (w *world) checkInstalled(p *process) {
	m := p.m
	installed := m.Version()
	if installed == "" || installed == m.beforeCommit {
		return
	}
	if back := p.own.run.Kind == tracking.KindRollback && !p.rollingBack; back && !slices.Contains(m.everInstalled, installed) {
		w.violate("18: %s goes back from %s to %s, which did not run there before: %q did", m.name, m.beforeCommit, installed, m.everInstalled)
	}
	if kept := m.PreviousVersion(); kept != m.beforeCommit && p.rollingBack {
		w.violate("18: %s has put %s back in place of %s, and keeps %q", m.name, installed, m.beforeCommit, kept)
	}
	m.everInstalled = append(m.everInstalled, installed)
}

// checkForgets checks that p deletes its previous binary only after an operator's commit, and not during its turn.
func (w *world) checkForgets(p *process) {
	switch {
	case p.own.run.Committed.IsZero():
		w.violate("19: %s gives the way back up, and nobody has committed", p.name)
	case w.run.Turn(p.m.name) != nil && w.run.Status == tracking.Working && p.own.run.ID == w.run.ID:
		w.violate("19: %s gives the way back up in its turn", p.name)
	}
}

// checkCommitted checks a write that finalizes an upgrade, after which members delete their previous binaries. That may
// happen only once, and only while the run is finished or has no status.
func (w *world) checkCommitted(old, now runstate.Run) {
	if old.ID != now.ID || old.Committed.Equal(now.Committed) {
		return
	}
	w.seen["committed"]++
	if now.Status != tracking.Finished && now.Status != tracking.None || old.Status != now.Status || !old.Committed.IsZero() {
		w.violate("19: the way back is given up while run %s goes from %q to %q", now.ID, old.Status, now.Status)
	}
}
