package datafiles

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/leaderlast/leaderlast/tracking"
)

// A Start is what is known of the start of a program.
type Start struct {
	Program      string // path; "" if it is not known
	UpgradedFrom string // version before, if this one is on trial
	PutBackFrom  string // version that was no good, if this one was put back

	Run      string // of the trial
	Rollback bool   // the trial is that of a rollback
	Earlier  bool   // the program before is of an earlier version of the library
	Optional bool   // the operator has agreed to a trial without a copy
	Baked    bool   // PutBackFrom has failed its bake time: its data are not replaced by their copy
	Beside   bool   // another process has the data

	AtWork func() // is called while a copy makes progress
}

// ErrNoCopy is wrapped by the error of Prepare if the data could not be copied.
var ErrNoCopy = errors.New("the data could not be copied")

// Prepare sees to the data before the host opens them. A start that was cut off is made good by
// the next. On trial the error wraps ErrUnreadable or ErrNoCopy, if one of these is the cause.
func (s *Set) Prepare(start Start) error {
	s.trial.Store(start.UpgradedFrom != "")
	s.rebuilt.Store(start.UpgradedFrom == s.Version)
	announced := s.loadLocation(start.Program)
	if start.Beside {
		return nil
	}
	l := s.layout()
	l.progress = start.AtWork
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
	case start.Rollback && n.Undo.For == s.Version: // the data are its own, but the copy may have been damaged
		if v, err := s.judge(l, ""); err != nil || v.bad != nil {
			return fmt.Errorf("the copy that was restored in %s: %w", l.path, cmp.Or(err, v.bad))
		}
	case start.Rollback:
		if n, err = s.judgeRollback(l, n, start); err != nil {
			return err
		}
	case n.Trial == "" || n.Trial != start.Run:
		n = note{}
	}
	if !s.NoCopy && !n.Uncopied {
		n, err = s.copyForPrevious(l, n, start)
	}
	if err != nil && start.Optional {
		s.Logger.Warn("continuing without a copy of the data, because that check was skipped", "error", err)
		n.Trial, n.Uncopied, err = start.Run, true, nil
	}
	if err == nil && n != was {
		err = l.writeNote(n)
	}
	if err != nil {
		return fmt.Errorf("%w for version %s: %w", ErrNoCopy, start.UpgradedFrom, err)
	}
	return nil
}

// resume reads the note, and completes what the last process has left half done. A move that was
// only planned is for the target of a rollback alone.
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
	_ = l.sweep() // what stays is in nobody's way, or is named then
	return n, nil
}

// copyForPrevious copies the data for the program before, once: a later start might copy what an earlier
// one has spoilt. That program has seen to it that no older copy lies at the path.
func (s *Set) copyForPrevious(l layout, n note, start Start) (note, error) {
	if start.Earlier {
		return s.copyForLegacy(l, n, start)
	}
	path := l.copyPath(start.UpgradedFrom)
	if err := restoreName(path); err != nil || exists(path) {
		return n, err
	}
	if !exists(l.path) && mayWrite(filepath.Dir(l.home)) == nil { // the next start must not copy what this one creates
		n.Trial, n.Uncopied = start.Run, true
	}
	return n, l.copy(path, l.path)
}

// copyForLegacy is keep for a program that removes its copy when it is put back, whatever has
// become of the data, and that looks for it in one place only. It gets a copy of its own there.
func (s *Set) copyForLegacy(l layout, n note, start Start) (note, error) {
	if n.Trial == start.Run {
		return n, nil
	}
	version := start.UpgradedFrom
	path := datedPath(l.home+savedInfix+versionInName(version)+".", l.measure(l.path).written)
	legacyPath := l.legacyHome() + copyInfix + versionInName(version)
	usable := l.legacyCanRestore()
	if !usable || legacyPath != l.copyPath(version) { // what it has left there may lack a log, and what lies here is old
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
	n.Trial, n.Copy = start.Run, path
	return n, nil
}

// judgeRollback decides whether the target of a rollback may open the data.
func (s *Set) judgeRollback(l layout, n note, start Start) (note, error) {
	k, _ := l.latest(s.Version)
	if n.Outcome.For == s.Version && n.Outcome.Run == start.Run { // by now it may have written to them itself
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
	default: // under the name that it keeps
		if k.path, err = l.addDate(k); err != nil {
			return n, err
		}
		n.Outcome = l.unchecked(s.Version, start.UpgradedFrom, k.path)
		n.Outcome.By = start.UpgradedFrom
	}
	n.Outcome.Run = start.Run
	return n, nil
}

// Confirmed is called when this program is the one to start from now on. The data are open, so
// it calls no hook.
func (s *Set) Confirmed() {
	s.settled.Store(true)
	if !s.trial.Swap(false) { // else there may be a process beside this one that is
		return
	}
	l := s.layout()
	n, err := l.readNote()
	if err == nil {
		_, err = s.finishTrial(l, n)
	}
	if err != nil {
		s.Logger.Warn("cannot clean up the copies of the data", "error", err)
	}
}

// finishTrial lets go of what was for the trial alone.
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
	if n.Undo.For == s.Version { // what was copied for the other one are the data of this one
		if err := l.removeUndated(only(n.Undo.By)); err != nil {
			return n, err
		}
	}
	n = n.afterTrial()
	var err error
	switch {
	case n.Outcome.For == s.Version && n.Outcome.State == tracking.DataUnchecked:
		// It may spoil what the other version has written: then that one's copy is all there is of it.
		err = l.dateAll(func(version string) bool {
			return version == versionInName(s.Version) || version == versionInName(n.Outcome.By)
		})
	case s.rebuilt.Load(): // the copy under its name is that of the other build
		err = l.dateAll(only(s.Version))
	default: // it has checked the data, or has come to them by an upgrade
		err = l.removeUndated(only(s.Version))
	}
	if n != was {
		err = cmp.Or(err, l.writeNote(n))
	}
	return n, err
}
