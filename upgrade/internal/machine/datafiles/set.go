package datafiles

import (
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
)

// ErrUnreadable is datacopy.ErrUnreadable.
var ErrUnreadable = errors.New("this version cannot read them")

// A Config is datacopy.Config, which explains it.
type Config struct {
	Path    string
	Version string
	Check   func(path string) error
	Format  func(path string) (string, error)
	NoCopy  bool
	Skip    []string
	Logger  interface{ Warn(msg string, args ...any) }
}

// A Set is the data of one server, and their copies.
type Set struct {
	Config

	mu    sync.Mutex
	where location
	seen  map[string]measure // of copies, by path: to walk a directory takes long

	trial    atomic.Bool // this program is on trial
	rebuilt  atomic.Bool // the program before it has the same version
	settled  atomic.Bool // it is the one to start from now on
	reserved atomic.Bool // its own copy has a place
	asking   atomic.Bool // a call of Format on the open data has not returned yet
}

// New returns the data of c. Relative paths count from dir. It does not look at the disk.
func New(c Config, dir string) *Set {
	s := &Set{Config: c}
	name := filepath.Base(filepath.Clean(c.Path))
	s.where = location{Path: absolute(dir, c.Path), Nameless: name == "." || name == ".."}
	for _, path := range c.Skip {
		s.where.Skip = append(s.where.Skip, absolute(dir, path))
	}
	return s
}

func absolute(dir, path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(dir, path)
}

// location is where the data lie, as far as it is known by now.
func (s *Set) location() location {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.where
}

// layout looks where the data and their copies lie now.
func (s *Set) layout() layout { return s.location().layout() }

// Exclude names paths that are no data, even if they lie among them.
func (s *Set) Exclude(paths ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, path := range paths {
		if abs, err := filepath.Abs(path); err == nil && path != "" && !slices.Contains(s.where.Skip, abs) {
			s.where.Skip = append(slices.Clip(s.where.Skip), abs)
		}
	}
}
