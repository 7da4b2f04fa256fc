package datafiles

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A location records where the application's data is. It is stored next to the binary, for the put-back command and for
// startup, which handles the data before the application has configured the engine's other files.
type location struct {
	Of         string   `json:"of"` // in the stored file, the binary's path; detects a copied directory
	Path       string   `json:"path"`
	Skip       []string `json:"skip,omitempty"`
	Replicated bool     `json:"replicated_data,omitempty"`

	binary    string   // path of the binary; "" if unknown
	inherited []string // paths that the last binary skipped
}

// file returns the path of the JSON file, kept with the binary, that records where the application's data is.
func (w location) file() string { return binfile.DataPath(binfile.Program{Path: w.binary}) + ".json" }

// mapPaths returns a copy of w with f applied to each stored path.
func (w location) mapPaths(f func(string) string) location {
	w.Of = f(w.Of)
	w.Path = f(w.Path)
	w.Skip = slices.Clone(w.Skip)
	for i, path := range w.Skip {
		w.Skip[i] = f(path)
	}
	return w
}

// readLocation reads the data location stored for the binary at binaryPath. The error wraps fs.ErrNotExist if there is
// none, or it belongs to another binary.
func readLocation(binaryPath string) (location, error) {
	w := location{binary: binaryPath}
	text, err := os.ReadFile(w.file())
	if err != nil {
		return w, err
	}
	if err := json.Unmarshal(text, &w); err != nil {
		return w, fmt.Errorf("%s is damaged: %w; start the server, which rewrites it", w.file(), err)
	}

	w = w.mapPaths(unescape)
	if w.Of != binaryPath {
		return w, fmt.Errorf("%s belongs to the binary %s: %w", w.file(), w.Of, fs.ErrNotExist)
	}
	return w, nil
}

// write durably stores the data's location w next to the binary, unless the binary is unknown or the file is up to
// date.
func (w location) write() error {
	w.Of = w.binary
	if w.binary == "" {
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

// Of returns the Set that manages the data copies of the binary at binaryPath, without the application's hooks, for use
// by another process such as put-back. The error wraps fs.ErrNotExist if that binary keeps no copies.
func Of(binaryPath string) (*Set, error) {
	w, err := readLocation(binaryPath)
	if err != nil {
		return nil, err
	}
	return &Set{Config: Config{Path: w.Path, Logger: nopLogger{}}, where: w}, nil
}

type nopLogger struct{}

func (nopLogger) Warn(string, ...any) {}

// loadLocation sets the binary's path, and adopts the settings that the last binary stored for the same data: the
// excluded paths, and whether it is replicated. It reports whether there were any.
func (s *Set) loadLocation(binaryPath string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.where.binary = binaryPath
	if binaryPath == "" || s.detected {
		return false
	}
	stored, err := readLocation(binaryPath)
	if err != nil || stored.Path != s.where.Path {
		return false
	}
	s.where.Replicated = stored.Replicated
	s.where.inherited = slices.Clone(stored.Skip)
	return true
}

// announceLocation stores the location w, unless the data is a detected database, which the journal lists instead.
func (s *Set) announceLocation(w location) error {
	if s.detected {
		return nil
	}
	return w.write()
}

// Announce stores the data's location next to the binary, before the binary is replaced, so that the next start and the
// put-back command can find it. replicated is true if the server's cluster replicates its data.
func (s *Set) Announce(replicated bool) error {
	s.mu.Lock()
	s.where.Replicated = replicated
	s.where.inherited = nil
	s.mu.Unlock()
	return s.announceLocation(s.location())
}
