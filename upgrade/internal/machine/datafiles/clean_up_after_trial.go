package datafiles

import (
	"cmp"

	"github.com/leaderlast/leaderlast/tracking"
)

// Confirmed records that this binary is accepted, and cleans up after its trial. It calls no hook, because the data is
// open.
func (s *Set) Confirmed() {
	s.settled.Store(true)
	if !s.trial.Swap(false) { // the files may belong to the trial of another process
		return
	}
	l := s.layout()
	n, err := l.readNote() // the data's state file
	if err == nil {
		_, err = s.finishTrial(l, n)
	}
	if err != nil {
		s.Logger.Warn("cannot clean up the copies of the data", "error", err)
	}
}

// finishTrial cleans up the data copies once this binary's trial is over, and returns the updated state. It removes
// copies that only the trial needed, and preserves under timestamped names those that the operator may still need.
func (s *Set) finishTrial(l layout, n note) (note, error) {
	l.releaseSpace()
	if err := l.dropTrialCopies(n, s.Version); err != nil {
		return n, err
	}

	next := n.afterTrial()
	err := s.retireOwnCopy(l, next.Outcome)
	if next != n {
		writeErr := l.writeNote(next) // even if the clean-up has failed
		err = cmp.Or(err, writeErr)
	}
	return next, err
}

// dropTrialCopies removes the copies that only the trial of version needed, according to the stored state.
func (l layout) dropTrialCopies(state note, version string) error {
	// The stored state may name a second copy. One is enough now, under the usual name.
	for _, kept := range l.keptCopies() {
		if kept.path != state.Copy {
			continue
		}
		if err := l.removeUndated(only(kept.version)); err != nil {
			return err
		}
		if err := rename(l.copyPath(kept.version), kept.path); err != nil {
			return err
		}
	}

	// After a restore, the copy named after the other version holds this version's restored data.
	if state.Undo.For == version {
		return l.removeUndated(only(state.Undo.By))
	}
	return nil
}

// retireOwnCopy removes the copy that is named after this version, or gives it a timestamped name if the operator may
// still need it. last is the outcome of the last rollback.
func (s *Set) retireOwnCopy(l layout, last outcome) error {
	switch {
	case last.For == s.Version && last.State == tracking.DataUnchecked:
		// This version may corrupt the other version's writes, so preserve the copies of both.
		return l.dateAll(func(version string) bool {
			return version == versionInName(s.Version) || version == versionInName(last.By)
		})
	case s.rebuilt.Load():
		// The copy with this version's name belongs to the previous build.
		return l.dateAll(only(s.Version))
	}
	// This version has checked the data, or was installed by an upgrade.
	return l.removeUndated(only(s.Version))
}
