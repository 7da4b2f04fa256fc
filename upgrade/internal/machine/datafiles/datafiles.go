package datafiles

import (
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/leaderlast/leaderlast/internal/cutoff"
)

// ErrUnreadable is datacopy.ErrUnreadable.
var ErrUnreadable = errors.New("this version cannot read them")

// Config mirrors datacopy.Config, which documents the fields.
type Config struct {
	Path    string
	Version string
	Check   func(path string) error
	Format  func(path string) (string, error)
	NoCopy  bool
	Skip    []string
	Logger  interface{ Warn(msg string, args ...any) }
}

// A Set manages the data of one server and its copies.
type Set struct {
	Config

	// Late names the setting that the application has made too late, if this Set only stands for that mistake.
	Late string

	detected bool // the data is a database that the library has found, and that no setting names

	mu    sync.Mutex
	where location
	seen  map[string]measure // cached sizes of copies by path, since walking a directory is slow

	formatCalls cutoff.Hook
	removing    sync.Mutex // held by Prune and Forget, which the control loop and the Committed hook call

	trial    atomic.Bool // this binary is on trial
	rebuilt  atomic.Bool // the previous binary has the same version
	settled  atomic.Bool // this binary is confirmed
	reserved atomic.Bool // Reserve has created the file for a copy
	compared atomic.Bool // see Compared

	Attached atomic.Bool // the engine's Readable hook is that of package datacopy
	OwnHook  atomic.Bool // that hook also calls one of the application's
}

// Vouches reports whether a rollback would detect data that the previous binary cannot use.
func (s *Set) Vouches() bool { return s.Check != nil || s.OwnHook.Load() || s.compared.Load() }

// Compared reports whether Readable has compared the formats of the data and its copy, in its last call that was not
// cancelled.
func (s *Set) Compared() bool { return s.compared.Load() }

// CanCheck reports whether a hook of the Set can tell if a version can read the data.
func (s *Set) CanCheck() bool { return s.Check != nil || s.ComparesFormats() }

// ComparesFormats reports whether the format of the data is compared with that of its copy before a rollback.
func (s *Set) ComparesFormats() bool { return s.Format != nil && !s.NoCopy }

// New returns the Set for c, resolving relative paths against dir. It does not access the disk.
func New(c Config, dir string) *Set {
	s := &Set{Config: c}
	s.where = location{Path: absolute(dir, c.Path)}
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

// location returns the data's location as currently known.
func (s *Set) location() location {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.where
}

// layout inspects the disk to determine where the data and its copies are stored.
func (s *Set) layout() layout { return s.location().layout() }

// Exclude excludes paths from copying and restoring, even if they are inside the data directory.
func (s *Set) Exclude(paths ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, path := range paths {
		if abs, err := filepath.Abs(path); err == nil && path != "" && !slices.Contains(s.where.Skip, abs) {
			s.where.Skip = append(slices.Clip(s.where.Skip), abs)
		}
	}
}
