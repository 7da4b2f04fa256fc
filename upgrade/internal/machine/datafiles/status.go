package datafiles

import (
	"io/fs"
	"os"
	"slices"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Status returns the outcome of the last rollback to version, and lists the copies and the data set aside. The outcome
// is omitted once the operator has deleted the file that it names.
func (s *Set) Status(version string) api.StatusData {
	l := s.layout()
	status := api.StatusData{Path: l.path, Replicated: l.Replicated, Copies: []api.DataFile{}, Aside: []api.DataFile{}}

	// The note is the data's state file, in which the last rollback has recorded its outcome.
	state, err := l.readNote()
	if err == nil && state.Outcome.appliesTo(version) {
		status.Outcome = state.Outcome.State
		status.Text = state.Outcome.Text
		status.Rest = state.Outcome.Path
	}

	s.mu.Lock()
	cached := s.seen
	s.mu.Unlock()

	// Walking a directory is slow, so a copy is measured again only if it has changed.
	seen := map[string]measure{}
	for _, kept := range slices.Backward(l.keptCopies()) {
		root, err := os.Lstat(kept.path)
		if err != nil {
			continue
		}
		measured := cached[kept.path]
		if !measured.isCurrent(root) {
			measured = l.measure(kept.path)
		}
		seen[kept.path] = measured

		file := api.DataFile{Path: kept.path, Version: kept.version, Written: measured.written, Size: measured.size}
		if kept.infix == asideInfix {
			status.Aside = append(status.Aside, file)
		} else {
			status.Copies = append(status.Copies, file)
		}
	}

	s.mu.Lock()
	s.seen = seen
	s.mu.Unlock()
	return status
}

// appliesTo reports whether o is about a rollback to version, and the file that it names, if any, still exists.
func (o outcome) appliesTo(version string) bool {
	if o.For != version {
		return false
	}
	return o.Path == "" || exists(o.Path)
}

// isCurrent reports whether m was taken of root, which has not been modified since.
func (m measure) isCurrent(root fs.FileInfo) bool {
	return m.root != nil && os.SameFile(m.root, root) && m.root.ModTime().Equal(root.ModTime())
}
