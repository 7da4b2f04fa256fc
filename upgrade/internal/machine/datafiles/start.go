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
	s.trial.Store(start.UpgradedFrom != "")
	s.rebuilt.Store(start.UpgradedFrom == s.Version)
	announced := s.loadLocation(start.Program)
	if start.Beside { // another process is using the data
		return nil
	}
	l := s.layout()
	l.progress = start.Progress
	n, err := l.resume(s.Version, start.Rollback)
	if err != nil {
		return err
	}
	if !announced && !s.NoCopy && (start.UpgradedFrom != "" || len(l.keptCopies()) > 0) {
		if err := l.location.write(); err != nil {
			s.Logger.Warn("cannot record the data location, so put-back cannot restore the data", "error", err)
		}
	}
	if start.Baked {
		k, _ := l.latest(s.Version)
		if v, err := s.judge(l, k.path); err != nil || v.bad != nil {
			return cmp.Or(err, v.bad)
		}
	}
	if start.UpgradedFrom == "" {
		return s.reclaim(l, n, start.PutBackFrom, start.PutBackFrom != "")
	}
	was := n
	switch {
	case start.Rollback && n.Undo.For == s.Version: // this version's copy was restored, but may be damaged
		if v, err := s.judge(l, ""); err != nil || v.bad != nil {
			return fmt.Errorf("the copy that was restored in %s: %w", l.path, cmp.Or(err, v.bad))
		}
	case start.Rollback:
		if n, err = s.judgeRollback(l, n, start); err != nil {
			return err
		}
	case n.Trial == "" || n.Trial != start.Run:
		n = note{} // a new trial discards the stored state of the data
	}
	if !s.NoCopy && !n.Uncopied {
		n, err = s.copyForPrevious(l, n, start)
	}
	if err != nil && start.Optional {
		s.Logger.Warn("continuing without a copy of the data, because that check was skipped", "error", err)
		n.Trial = start.Run
		n.Uncopied = true
		err = nil
	}
	if err == nil && n != was {
		err = l.writeNote(n)
	}
	if err != nil {
		return fmt.Errorf("%w for version %s: %w", ErrNoCopy, start.UpgradedFrom, err)
	}
	return nil
}

// resume reads the data's state file, and completes any restore of a copy that the last process left unfinished. A
// restore that was only planned is executed if version is starting as that rollback's target, and is dropped otherwise.
func (l layout) resume(version string, rollback bool) (note, error) {
	n, err := l.readNote()
	switch {
	case err != nil:
		return n, err
	case n.Move == move{}:
	case n.Move.Step == "" && !(rollback && n.Undo.For == version):
		n, err = note{}, l.writeNote(note{})
	default:
		n, err = l.restore(n)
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
		n.Trial, n.Uncopied = start.Run, true // the caller saves n in the data's state file
	}
	return n, l.copy(path, l.path)
}

// copyForLegacy copies the data for a previous binary with an older library version. That binary looks for its copy in
// only one place and always removes it after a rollback, so a second copy is made under a timestamped name, which it
// ignores.
func (s *Set) copyForLegacy(l layout, n note, start Start) (note, error) {
	if n.Trial == start.Run { // the data's state file shows that an earlier start has handled this trial
		return n, nil
	}
	version := start.UpgradedFrom
	path := datedPath(l.home+savedInfix+versionInName(version)+".", l.measure(l.path).written)
	legacyPath := l.legacyHome() + copyInfix + versionInName(version)
	usable := l.legacyCanRestore()
	// A copy at legacyPath may lack an SQLite log, and one at copyPath is outdated.
	if !usable || legacyPath != l.copyPath(version) {
		if err := errors.Join(remove(legacyPath), l.dateAll(only(version))); err != nil {
			return n, err
		}
	}
	if usable && !exists(legacyPath) {
		if err := l.copy(legacyPath, l.path); err != nil {
			return n, err
		}
	}
	switch err := l.copy(path, l.path); {
	case err != nil && (!usable || legacyPath != l.copyPath(version)):
		return n, err
	case err != nil:
		s.Logger.Warn("cannot make a second data copy, the previous version removes the first after a rollback", "error", err)
		path = ""
	case !usable && exists(path):
		s.Logger.Warn("the previous version cannot restore these data after a rollback: use put-back --restore-data of this version",
			"version", version, "copy", path)
	}
	n.Trial = start.Run
	n.Copy = path
	return n, nil
}

// judgeRollback checks that this version, as the target of a rollback, may open the data, and returns the state to
// store, which tells the operator whether the data is unchanged, readable or unchecked.
func (s *Set) judgeRollback(l layout, n note, start Start) (note, error) {
	k, _ := l.latest(s.Version)
	// An earlier start has checked the data, and may have written to it since.
	if n.Outcome.For == s.Version && n.Outcome.Run == start.Run {
		return n, nil
	}
	v, err := s.judge(l, k.path)
	if err != nil {
		return n, fmt.Errorf("the data in %s: %w", l.path, err)
	}
	n = note{}
	switch {
	case v.bad != nil:
		return n, v.bad
	case v.same:
		n.Outcome = l.unchanged(s.Version, l.path, v)
	case v.checked || v.sameFormat:
		n.Outcome = checked(s.Version, start.UpgradedFrom)
	default: // date the copy first, so that the outcome has its permanent path
		k.path, err = l.addDate(k)
		if err != nil {
			return n, err
		}
		n.Outcome = l.unchecked(s.Version, start.UpgradedFrom, k.path)
		n.Outcome.By = start.UpgradedFrom
	}
	n.Outcome.Run = start.Run
	return n, nil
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
	was := n
	for _, k := range l.keptCopies() {
		if k.path != n.Copy {
			continue
		}
		// One copy is enough now, under the usual name.
		if err := l.removeUndated(only(k.version)); err != nil {
			return n, err
		}
		if err := rename(l.copyPath(k.version), k.path); err != nil {
			return n, err
		}
	}
	if n.Undo.For == s.Version { // the copy named after the other version holds this version's restored data
		if err := l.removeUndated(only(n.Undo.By)); err != nil {
			return n, err
		}
	}
	n = n.afterTrial()
	var err error
	switch {
	case n.Outcome.For == s.Version && n.Outcome.State == tracking.DataUnchecked:
		// This version may corrupt the other version's writes, so preserve the copies of both.
		err = l.dateAll(func(version string) bool {
			return version == versionInName(s.Version) || version == versionInName(n.Outcome.By)
		})
	case s.rebuilt.Load(): // the copy with this version's name belongs to the previous build
		err = l.dateAll(only(s.Version))
	default: // this version has checked the data, or was installed by an upgrade
		err = l.removeUndated(only(s.Version))
	}
	if n != was {
		err = cmp.Or(err, l.writeNote(n))
	}
	return n, err
}
