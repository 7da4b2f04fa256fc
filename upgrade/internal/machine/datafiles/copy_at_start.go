package datafiles

import (
	"errors"
	"fmt"
	"path/filepath"
)

// A Start describes the circumstances in which a process starts.
type Start struct {
	Program      string // path of the binary; "" if unknown
	UpgradedFrom string // the previous version, if this one is on trial
	PutBackFrom  string // the failed version, if this one was restored by a local rollback

	Run      string // ID of the trial's run
	Rollback bool   // the trial belongs to a rollback
	Optional bool   // the operator has agreed to a trial without a copy
	Baked    bool   // PutBackFrom failed in its bake time, so the copy must not be restored
	Refused  bool   // PutBackFrom has refused the data, and so has not changed them
	Beside   bool   // another process is using the data

	Vouched bool // a hook of the last binary has confirmed that this version can read the data
	Strict  bool // the data is a database, which this version must not open if it has changed and nobody vouches

	Progress func() // called while a copy makes progress
}

// ErrNoCopy is wrapped by the error of Prepare if the data could not be copied.
var ErrNoCopy = errors.New("the data could not be copied")

// Prepare runs at startup, before the application opens the data. It completes any interrupted work, copies the data
// for a trial, and checks or restores it after a rollback. During a trial, the error wraps ErrUnreadable or ErrNoCopy
// if that is the cause.
func (s *Set) Prepare(start Start) error {
	onTrial := start.UpgradedFrom != ""
	s.NoteTrial(start.UpgradedFrom)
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
		if err := s.announceLocation(l.location); err != nil {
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

	return s.reclaim(l, state, start)
}

// NoteTrial records that this binary is on trial after the version upgradedFrom, unless that is "".
func (s *Set) NoteTrial(upgradedFrom string) {
	s.trial.Store(upgradedFrom != "")
	s.rebuilt.Store(upgradedFrom == s.Version) // the previous binary is another build of this version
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
	updated, err := s.admitTrial(l, stored, start)
	if err != nil {
		return err
	}

	// Uncopied means that an earlier start of this trial went ahead without a copy, and may have changed the data.
	if !s.NoCopy && !updated.Uncopied {
		updated, err = s.copyOrSkip(l, updated, start)
		if err != nil {
			return err
		}
	}

	if updated == stored {
		return nil
	}
	if err := l.writeNote(updated); err != nil {
		return noCopyError(start, err)
	}
	return nil
}

// copyOrSkip copies the data for the previous version, and returns the updated state. If that fails and the copy is
// optional, the state records that this trial runs without one, and there is no error.
func (s *Set) copyOrSkip(l layout, before note, start Start) (note, error) {
	state, err := s.copyForPrevious(l, before, start)
	if err == nil {
		return state, nil
	}
	if !start.Optional {
		return state, noCopyError(start, err)
	}

	s.Logger.Warn("continuing without a copy of the data, because that check was skipped", "error", err)
	state.Trial = start.Run
	state.Uncopied = true
	return state, nil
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

// resume reads the data's state file, and completes any restore of a copy that the last process left unfinished.
// version is the version that is starting, and rollback reports whether it starts because of a rollback.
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
		// The restore was interrupted, or was planned for this start.
		n, err = l.restore(n)
	default:
		// The restore was only planned, and its rollback has not led to this start. Drop the plan.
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
