package binaries

import (
	"errors"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// A Config says whose binaries they are, and who replaces them.
type Config struct {
	Started    *guard.Started
	Replacer   Replacer
	Builtin    *swap.Executable // that Replacer; nil if it is the application's own
	Companions []string
	Copier     capabilities.Copier
	Log        Logger
}

// A Logger takes a message, and keys and values in turn.
type Logger interface {
	Warn(msg string, args ...any)
}

// A Set is the running binary of this machine, the prepared one, and those that are kept for a
// rollback. It is safe for concurrent use.
type Set struct {
	started  *guard.Started
	log      Logger
	replacer serial
	builtin  *swap.Executable // may be nil
	files    *swap.Executable // the kept files, whoever replaces the binary

	// scratch is held while the path of the prepared binary is in use. Checks use it too, since
	// it is the one path for which a sudoers rule grants capabilities.
	scratch chan struct{}

	// oldProbe is done once the probe's path cannot hold the file of an earlier process. A check can
	// use that path before RemoveLeftovers is called.
	oldProbe sync.Once

	mu        sync.Mutex
	lock      *sysinfo.ProgramLock // nil if it is not held
	running   binfile.Stamp        // the running file, as it was at the start or after our own links to it
	displaced binfile.Stamp        // the file at the path when the new binary was prepared
	foreign   binfile.Stamp        // the last file at the path that was not the running one
	differs   bool                 // its content was not that of the running one either
}

// New returns the Set of the process c.Started.
func New(c Config) *Set {
	p := c.Started.Program
	// An invalid name refuses upgrades, and must not prevent a rollback.
	all := swap.ValidCompanions(p, slices.Concat(c.Companions, c.Started.Ledger.Now().KnownCompanions()))
	if e := c.Builtin; e == nil {
		c.Replacer = Bounded(c.Replacer)
	} else {
		e.Companions, e.Former = all, all[len(swap.ValidCompanions(p, c.Companions)):]
		c.Replacer = e
	}
	return &Set{
		started: c.Started, log: c.Log, replacer: serial{r: c.Replacer, lock: c.Started.Files}, builtin: c.Builtin,
		files:   &swap.Executable{Program: p, Companions: all, Copier: c.Copier},
		scratch: make(chan struct{}, 1), running: binfile.StampOf(binfile.Info(p)),
	}
}

// Companions returns the companions that a rollback restores: those of the running binary and of earlier ones.
func (s *Set) Companions() []string { return s.files.Companions }

// Reserve waits until nothing else uses the path of the prepared binary, and keeps it so until release.
func (s *Set) Reserve() (release func()) {
	s.scratch <- struct{}{}
	return func() { <-s.scratch }
}

// Lock lets other servers that run from the same file know of this one, until unlock.
func (s *Set) Lock() (unlock func()) {
	if lock := s.started.Lock; lock != nil { // held for the life of the process
		s.setLock(lock)
		return func() {}
	}
	lock, err := sysinfo.Hold(s.started.Program)
	if err != nil {
		if !errors.Is(err, errors.ErrUnsupported) {
			s.log.Warn("cannot tell whether other servers run from the same file", "error", err)
		}
		return func() {}
	}
	s.setLock(lock)
	return func() {
		s.setLock(nil)
		lock.Close()
	}
}

func (s *Set) setLock(lock *sysinfo.ProgramLock) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lock = lock
}

// HeldLock returns what Lock has taken; nil if nothing.
func (s *Set) HeldLock() *sysinfo.ProgramLock {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lock
}

// RemoveLeftovers removes what a crashed process has left and nothing refers to: a half-written
// journal, a binary that was probed. If another server runs from the same file, they may be in use,
// and stay.
func (s *Set) RemoveLeftovers() {
	lock := s.HeldLock()
	if lock == nil {
		return
	}
	if shared, err := lock.Shared(); err != nil || shared {
		return
	}
	err := s.started.Ledger.Sweep()
	s.oldProbe.Do(func() { err = errors.Join(err, binfile.RemoveOwn(binfile.ProbePath(s.started.Program))) })
	if err != nil {
		s.log.Warn("cannot remove leftover files next to the binary", "error", err)
	}
}
