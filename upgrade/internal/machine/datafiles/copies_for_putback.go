package datafiles

import (
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// This file supports the put-back command, which runs in a separate process, without the application's hooks.

// Returned returns the version that was last rolled back to and the state of its data, or empty strings if there has
// been no rollback since the last trial began. The data counts as unchecked while a copy is being restored, and while
// the stored state names a second copy. The put-back command uses the result to decide whether the data still needs
// restoring.
func (s *Set) Returned() (version, outcome string) {
	l := s.layout()
	n, _ := l.readNote() // read the data's state file; any later change reports the error
	for _, k := range l.keptCopies() {
		if k.path == n.Copy {
			return k.version, tracking.DataUnchecked
		}
	}
	if n.Move.Step != "" {
		return n.Outcome.For, tracking.DataUnchecked
	}
	return n.Outcome.For, n.Outcome.State
}

// Source describes the data copy that would be restored in a rollback to the version to. It returns nil if there is
// none.
func (s *Set) Source(to string) *api.DataFile {
	l := s.layout()
	n, _ := l.readNote() // PlanRestore reports the error
	k, found := l.source(n, to)
	if !found {
		return nil
	}
	m := l.measure(k.path)
	return &api.DataFile{Path: k.path, Version: to, Written: m.written, Size: m.size}
}

// Judged reports whether version, started after a rollback, has decided if it can read the data. The put-back command
// waits for that decision. If version rejected the data, refused is the reason.
func (s *Set) Judged(version string) (judged bool, refused string) {
	n, err := s.layout().readNote()
	if err != nil || n.Outcome.For != version {
		return false, ""
	}
	if n.Refused != "" {
		return true, n.Refused
	}

	pending := n.Unjudged != "" || n.Undo != undo{}
	return !pending, ""
}

// Withhold prevents the version to from automatically restoring its outdated copy, when the operator rolls back to it
// long after the trial of the version from. That would lose all writes since. It also moves all copies to timestamped
// names, so that no binary restores or removes them by itself.
func (s *Set) Withhold(from, to string) error {
	l := s.layout()
	n, err := l.readNote()
	if err != nil || n.Move.Step != "" {
		return err
	}
	if err := l.dateAll(anyVersion); err != nil {
		return err
	}
	k, _ := l.latest(to)
	// In the data's state file, Unjudged marks a copy that is restored only with the operator's consent.
	return l.writeNote(note{Unjudged: k.path, Outcome: l.unchecked(to, from, k.path)})
}
