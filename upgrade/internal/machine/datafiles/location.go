package datafiles

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/scan"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A location says where the data of a program lie. It is written beside the program, for the
// command put-back, and for a start, which sees to the data before the host has told the
// engine of its other files. The journal is no place for it: programs of an earlier version
// drop what they do not know there.
type location struct {
	Of         string   `json:"of"` // the program, in the file alone: that may have been copied with its directory
	Path       string   `json:"path"`
	Skip       []string `json:"skip,omitempty"`
	Nameless   bool     `json:"nameless,omitempty"` // the host calls it "." or ".."
	Replicated bool     `json:"replicated_data,omitempty"`

	binary    string   // "" if it is not known
	inherited []string // what the last program skipped
}

// Mark is in every program that has this package: it checks the data after a rollback, and leaves
// the copies of other versions alone. A compressed program is taken not to.
const Mark = `json:"replicated_data`

// KnownTo reports whether the program at path has the Mark.
func KnownTo(path string) bool { return scan.File(path, Mark) }

func (w location) file() string { return binfile.DataPath(binfile.Program{Path: w.binary}) + ".json" }

// mapPaths returns w with each path replaced.
func (w location) mapPaths(f func(string) string) location {
	w.Of, w.Path, w.Skip = f(w.Of), f(w.Path), slices.Clone(w.Skip)
	for i, path := range w.Skip {
		w.Skip[i] = f(path)
	}
	return w
}

func readLocation(binaryPath string) (location, error) {
	w := location{binary: binaryPath}
	text, err := os.ReadFile(w.file())
	if err != nil {
		return w, err
	}
	if err := json.Unmarshal(text, &w); err != nil {
		return w, fmt.Errorf("%s is damaged: %w; start the server, which rewrites it", w.file(), err)
	}
	if w = w.mapPaths(unescape); w.Of != binaryPath {
		return w, fmt.Errorf("%s belongs to the binary %s: %w", w.file(), w.Of, fs.ErrNotExist)
	}
	return w, nil
}

func (w location) write() error {
	if w.Of = w.binary; w.binary == "" {
		return nil
	}
	text, err := json.Marshal(w.mapPaths(escape))
	if err != nil {
		return err
	}
	if stored, err := os.ReadFile(w.file()); err == nil && bytes.Equal(stored, text) {
		return nil
	}
	return durable.WriteFile(w.file(), text, 0o644)
}

// Of returns the data of the program at path, for a process that is not that program and has
// none of its hooks. The error wraps fs.ErrNotExist if the program has kept no copies.
func Of(binaryPath string) (*Set, error) {
	w, err := readLocation(binaryPath)
	if err != nil {
		return nil, err
	}
	return &Set{Config: Config{Path: w.Path, Logger: nopLogger{}}, where: w}, nil
}

type nopLogger struct{}

func (nopLogger) Warn(string, ...any) {}

// loadLocation adds what the last program has said of the same data, and reports whether it has.
func (s *Set) loadLocation(binaryPath string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.where.binary = binaryPath; binaryPath == "" {
		return false
	}
	stored, err := readLocation(binaryPath)
	if err != nil || stored.Path != s.where.Path {
		return false
	}
	s.where.Replicated, s.where.inherited = stored.Replicated, slices.Clone(stored.Skip)
	return true
}

// Announce writes down where the data lie, before this program is replaced. Replicated says
// that the server is a member of a cluster that replicates its data.
func (s *Set) Announce(replicated bool) error {
	s.mu.Lock()
	s.where.Replicated, s.where.inherited = replicated, nil
	s.mu.Unlock()
	return s.location().write()
}
