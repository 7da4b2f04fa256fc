package datafiles

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/leaderlast/leaderlast/tracking"
)

// A Start describes the circumstances in which a process starts.
type Start struct {
	Program      string // path of the binary; "" if unknown
	UpgradedFrom string // the previous version, if this one is on trial
	PutBackFrom  string // the failed version, if this one was restored by a local rollback

	Run              string // ID of the trial's run
	Rollback         bool   // the trial belongs to a rollback
	PreviousIsLegacy bool   // the previous binary has an older library version
	Optional         bool   // the operator has agreed to a trial without a copy
	Baked            bool   // PutBackFrom failed in its bake time, so the copy must not be restored
	Beside           bool   // another process is using the data

	Progress func() // called while a copy makes progress
}

// ErrNoCopy is wrapped by the error of Prepare if the data could not be copied.
var ErrNoCopy = errors.New("the data could not be copied")

// Prepare runs at startup, before the application opens the data. It completes any interrupted work, copies the data
// for a trial, and checks or restores it after a rollback. During a trial, the error wraps ErrUnreadable or ErrNoCopy
// if that is the cause.
func (s *Set) Prepare(start Start) error {
	onTrial := start.UpgradedFrom != ""
	s.trial.Store(onTrial)
	s.rebuilt.Store(start.UpgradedFrom == s.Version) // the previous binary is another build of this version
	locationRecorded := s.loadLocation(start.Program)
	if start.Beside { // another process is using the data
		return nil
	}

	l := s.layout()
	l.progress = start.Progress
	state, err := l.resume(s.Version, start.Rollback)
	if err != nil {
		return err
	}

	if !locationRecorded && s.hasCopiesToLocate(l, onTrial) {
		if err := l.location.write(); err != nil {
			s.Logger.Warn("cannot record the data location, so put-back cannot restore the data", "error", err)
		}
	}

	// After a failure in the bake time the copy must not be restored, so the data has to be readable as it is.
	if start.Baked {
		latest, _ := l.latest(s.Version)
		if err := s.requireReadable(l, latest.path); err != nil {
			return err
		}
	}

	if onTrial {
		return s.prepareTrial(l, state, start)
	}

	// PutBackFrom names the version from which this machine has just rolled back, if any.
	afterTrial := start.PutBackFrom != ""
	return s.reclaim(l, state, start.PutBackFrom, afterTrial)
}

// hasCopiesToLocate reports whether there are copies that put-back must be able to find, or a trial is about to make
// one.
func (s *Set) hasCopiesToLocate(l layout, onTrial bool) bool {
	if s.NoCopy {
		return false
	}
	return onTrial || len(l.keptCopies()) > 0
}

// requireReadable returns an error if this version cannot read the data, or checking that fails. copy may be "".
func (s *Set) requireReadable(l layout, copy string) error {
	result, err := s.judge(l, copy)
	if err != nil {
		return err
	}
	return result.bad
}

// prepareTrial checks the data if the trial belongs to a rollback, and copies it for the previous version. stored is
// the content of the data's state file.
func (s *Set) prepareTrial(l layout, stored note, start Start) error {
	state, err := s.admitTrial(l, stored, start)
	if err != nil {
		return err
	}

	if !s.NoCopy && !state.Uncopied {
		state, err = s.copyForPrevious(l, state, start)
		if err != nil && !start.Optional {
			return noCopyError(start, err)
		}
		if err != nil {
			s.Logger.Warn("continuing without a copy of the data, because that check was skipped", "error", err)
			state.Trial = start.Run
			state.Uncopied = true
		}
	}

	if state == stored {
		return nil
	}
	if err := l.writeNote(state); err != nil {
		return noCopyError(start, err)
	}
	return nil
}

// noCopyError returns the error of a trial that cannot protect the data of the previous version.
func noCopyError(start Start, cause error) error {
	return fmt.Errorf("%w for version %s: %w", ErrNoCopy, start.UpgradedFrom, cause)
}

// admitTrial returns the state of the data with which a trial begins. It fails if the trial belongs to a rollback, and
// this version cannot read the data.
func (s *Set) admitTrial(l layout, stored note, start Start) (note, error) {
	switch {
	case start.Rollback && stored.Undo.For == s.Version:
		// This version's copy was restored, but may be damaged.
		if err := s.requireReadable(l, ""); err != nil {
			return stored, fmt.Errorf("the copy that was restored in %s: %w", l.path, err)
		}
		return stored, nil
	case start.Rollback:
		return s.judgeRollback(l, stored, start)
	case stored.Trial == "" || stored.Trial != start.Run:
		// A new trial discards the stored state of the data.
		return note{}, nil
	}
	return stored, nil
}

// resume reads the data's state file, and completes any restore of a copy that the last process left unfinished. A
// restore that was only planned is executed if version is starting as that rollback's target, and is dropped otherwise.
func (l layout) resume(version string, rollback bool) (note, error) {
	n, err := l.readNote()
	if err != nil {
		return n, err
	}

	begun := n.Move.Step != ""
	isTarget := rollback && n.Undo.For == version
	switch {
	case n.Move == move{}:
		// No restore is pending.
	case begun || isTarget:
		n, err = l.restore(n)
	default:
		n = note{}
		err = l.writeNote(n)
	}
	if err != nil {
		return n, err
	}

	_ = l.sweep() // a leftover is either harmless or causes an error later
	return n, nil
}

// copyForPrevious copies the data for a rollback to the previous version. It copies only once per trial, since an
// earlier start may have damaged the data. The previous binary has ensured that no older copy is at the path.
func (s *Set) copyForPrevious(l layout, n note, start Start) (note, error) {
	if start.PreviousIsLegacy { // the previous binary has an older version of this library
		return s.copyForLegacy(l, n, start)
	}

	path := l.copyPath(start.UpgradedFrom)
	// A power failure may have left a finished copy under its temporary name. restoreName renames it to path.
	if err := restoreName(path); err != nil || exists(path) {
		return n, err
	}

	if !exists(l.path) && mayWrite(filepath.Dir(l.home)) == nil { // the next start must not copy what this one creates
		n.Trial = start.Run // the caller saves n in the data's state file
		n.Uncopied = true
	}
	return n, l.copy(path, l.path)
}

// copyForLegacy copies the data for a previous binary with an older library version, and returns the updated state.
// That binary looks for its copy in only one place, and always removes the copy after a rollback. A second copy is
// therefore made under a timestamped name, which that binary ignores.
func (s *Set) copyForLegacy(l layout, n note, start Start) (note, error) {
	if n.Trial == start.Run { // the data's state file shows that an earlier start has handled this trial
		return n, nil
	}

	dated, err := s.makeLegacyCopies(l, start.UpgradedFrom)
	if err != nil {
		return n, err
	}
	n.Trial = start.Run
	n.Copy = dated
	return n, nil
}

// makeLegacyCopies copies the data for a previous version that has an older library version. It makes one copy where
// that version looks for it, if it can restore the data at all, and one with a timestamp. It returns the path of the
// timestamped copy, or "" if that copy was optional and has failed.
func (s *Set) makeLegacyCopies(l layout, version string) (dated string, err error) {
	dated = datedPath(l.home+savedInfix+versionInName(version)+".", l.measure(l.path).written)
	legacyPath := l.legacyHome() + copyInfix + versionInName(version)
	legacyRestores := l.legacyCanRestore()
	if legacyRestores && legacyPath == l.copyPath(version) {
		// Both library versions look at the same path, so the timestamped copy is optional.
		return s.makeSharedLegacyCopies(l, legacyPath, dated)
	}

	// Reuse no earlier copy: remove one at legacyPath, which may lack an SQLite log, and add a timestamp to one at
	// l.copyPath, which is outdated.
	if err := errors.Join(remove(legacyPath), l.dateAll(only(version))); err != nil {
		return "", err
	}
	if legacyRestores {
		if err := l.copyIfMissing(legacyPath); err != nil {
			return "", err
		}
	}

	// This library version finds only the timestamped copy, so a failure to make it is an error.
	if err := l.copy(dated, l.path); err != nil {
		return "", err
	}
	if !legacyRestores && exists(dated) {
		s.Logger.Warn("the previous version cannot restore these data after a rollback: "+
			"use put-back --restore-data of this version", "version", version, "copy", dated)
	}
	return dated, nil
}

// makeSharedLegacyCopies copies the data to shared, where both library versions look for a copy, and to dated. The
// second copy is optional: the result is dated, or "" if only that copy has failed.
func (s *Set) makeSharedLegacyCopies(l layout, shared, dated string) (string, error) {
	if err := l.copyIfMissing(shared); err != nil {
		return "", err
	}
	if err := l.copy(dated, l.path); err != nil {
		s.Logger.Warn("cannot make a second data copy, the previous version removes the first after a rollback",
			"error", err)
		return "", nil
	}
	return dated, nil
}

// copyIfMissing copies the data to path, unless there is a copy already.
func (l layout) copyIfMissing(path string) error {
	if exists(path) {
		return nil
	}
	return l.copy(path, l.path)
}

// judgeRollback checks that this version, as the target of a rollback, may open the data, and returns the state to
// store, which tells the operator whether the data is unchanged, readable or unchecked.
func (s *Set) judgeRollback(l layout, n note, start Start) (note, error) {
	latest, _ := l.latest(s.Version)
	if n.Outcome.For == s.Version && n.Outcome.Run == start.Run {
		// An earlier start has checked the data, and may have written to it since.
		return n, nil
	}

	result, err := s.judge(l, latest.path)
	if err != nil {
		return n, fmt.Errorf("the data in %s: %w", l.path, err)
	}

	var report outcome
	switch {
	case result.bad != nil:
		return note{}, result.bad
	case result.same:
		report = l.unchanged(s.Version, l.path, result)
	case result.checked || result.sameFormat:
		report = checked(s.Version, start.UpgradedFrom)
	default:
		// Date the copy first, so that the outcome has its permanent path.
		dated, err := l.addDate(latest)
		if err != nil {
			return note{}, err
		}
		report = l.unchecked(s.Version, start.UpgradedFrom, dated)
		report.By = start.UpgradedFrom
	}
	report.Run = start.Run
	return note{Outcome: report}, nil
}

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
	// A previous binary with an older library version got two copies. One is enough now, under the usual name.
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
