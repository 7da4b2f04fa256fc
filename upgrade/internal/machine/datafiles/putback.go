package datafiles

import (
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// What the command put-back needs. It is another process than the server, and has no hooks.

// Returned says which version has come back to the data last, "" if none has since the last
// trial began, and what has become of them. They count as unchecked while a move is under way,
// and where a program of an earlier version was put back, which notes nothing.
func (s *Set) Returned() (version, outcome string) {
	l := s.layout()
	n, _ := l.readNote() // whoever goes on is told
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

// Source is what would replace the data for the program to; nil if there is nothing.
func (s *Set) Source(to string) *api.DataFile {
	l := s.layout()
	n, _ := l.readNote() // PlanRestore tells
	k, found := l.source(n, to)
	if !found {
		return nil
	}
	m := l.measure(k.path)
	return &api.DataFile{Path: k.path, Version: to, Written: m.written, Size: m.size}
}

// Judged reports whether the start of version has looked at the data, and why it has refused
// them, "" if it has not.
func (s *Set) Judged(version string) (judged bool, refused string) {
	n, err := s.layout().readNote()
	if err != nil || n.Outcome.For != version {
		return false, ""
	}
	return n.Refused != "" || n.Unjudged == "" && n.Undo == undo{}, n.Refused
}

// Withhold keeps the program to, which the operator puts back long after the trial of from, from
// restoring its copy unasked. A program of an earlier version would restore it or remove it.
func (s *Set) Withhold(from, to string) error {
	l := s.layout()
	n, err := l.readNote()
	if err != nil || n.Move.Step != "" {
		return err
	}
	if err := l.dateAll(func(string) bool { return true }); err != nil {
		return err
	}
	k, _ := l.latest(to)
	return l.writeNote(note{Unjudged: k.path, Outcome: l.unchecked(to, from, k.path)})
}
