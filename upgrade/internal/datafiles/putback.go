package datafiles

import (
	"github.com/leaderlast/leaderlast/tracking"
)

// What the command put-back needs. It is another process than the server, and has no hooks.

// Returned says which version has come back to the data last, "" if none has since the last
// trial began, and what has become of them. They count as unchecked while a move is under way,
// and where a program of an earlier version was put back, which notes nothing.
func (s *Set) Returned() (version, outcome string) {
	l := s.layout()
	n, _ := l.read() // whoever goes on is told
	for _, k := range l.all() {
		if k.path == n.Copy {
			return k.version, tracking.DataUnchecked
		}
	}
	if n.Move.Step != "" {
		return n.Outcome.For, tracking.DataUnchecked
	}
	return n.Outcome.For, n.Outcome.State
}

// Judged reports whether the start of version has said what has become of the data.
func (s *Set) Judged(version string) bool {
	n, err := s.layout().read()
	return err == nil && n.Outcome.For == version && n.Unjudged == ""
}

// Withhold keeps the program to, which the operator puts back long after the trial of from, from
// restoring its copy unasked. A program of an earlier version would restore it or remove it.
func (s *Set) Withhold(from, to string) error {
	l := s.layout()
	n, err := l.read()
	if err != nil || n.Move.Step != "" {
		return err
	}
	if err := l.dateAll(func(string) bool { return true }); err != nil {
		return err
	}
	k, _ := l.latest(to)
	return l.write(note{Unjudged: k.path, Outcome: l.unchecked(to, from, k.path)})
}
