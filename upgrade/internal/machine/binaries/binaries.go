package binaries

import (
	"errors"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// Config configures a [Set].
type Config struct {
	Started    *guard.Started
	Replacer   Replacer
	Builtin    *swap.Executable // the built-in Replacer; nil if the application has its own
	Companions []string
	Copier     capabilities.Copier
	Log        Logger
}

// A Logger logs a message with alternating keys and values.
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
	files    *swap.Executable // manages the kept files, even with a custom Replacer

	// scratch is held while the path of the prepared binary is in use. Checks use it too, since
	// it is the one path for which a sudoers rule grants capabilities.
	scratch chan struct{}

	// target is held while a caller chooses the previous binary and relies on that choice. It is taken before scratch.
	target chan struct{}

	// oldProbe is done once the probe's path cannot hold the file of an earlier process. A check can
	// use that path before RemoveLeftovers is called.
	oldProbe sync.Once

	mu        sync.Mutex
	lock      *sysinfo.ProgramLock // nil if it is not held
	running   binfile.Stamp        // the running file, as it was at the start or after our own links to it
	displaced binfile.Stamp        // the file at the path when the new binary was prepared
	foreign   binfile.Stamp        // the last file at the path that was not the running one

	foreignDigest archive.Digest
}

// New returns the Set that manages the binary files of the process c.Started. It uses the built-in Replacer if there is
// one, and otherwise the application's, with a time limit.
func New(c Config) *Set {
	program := c.Started.Program

	// Companions are files that are replaced with the binary. A rollback also needs those that earlier upgrades listed.
	// Invalid names are dropped here, so that they cannot prevent a rollback. A precheck refuses upgrades for them.
	listedEarlier := c.Started.Journal.Now().Companions
	companions := swap.ValidCompanions(program, slices.Concat(c.Companions, listedEarlier))

	var replacer Replacer
	if c.Builtin == nil {
		replacer = Bounded(c.Replacer)
	} else {
		configured := swap.ValidCompanions(program, c.Companions)
		c.Builtin.Companions = companions

		// The list begins with the configured names, so the rest come only from earlier upgrades.
		c.Builtin.Former = companions[len(configured):]
		replacer = c.Builtin
	}

	return &Set{
		started:  c.Started,
		log:      c.Log,
		replacer: serial{r: replacer, lock: c.Started.Files},
		builtin:  c.Builtin,
		files:    &swap.Executable{Program: program, Companions: companions, Copier: c.Copier},
		target:   make(chan struct{}, 1),
		scratch:  make(chan struct{}, 1),
		running:  binfile.StampOf(binfile.Info(program)),
	}
}

// Companions returns the names of the extra files that a rollback restores with the binary, including files that only
// earlier releases listed.
func (s *Set) Companions() []string { return s.files.Companions }

// Reserve waits for exclusive use of the path at which binaries are prepared, and holds it until release is called.
func (s *Set) Reserve() (release func()) {
	s.scratch <- struct{}{}
	return func() { <-s.scratch }
}

// Lock takes a shared lock on the running binary until unlock is called, so that other servers that run the same file
// can detect this one. A failure is only logged.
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

// HeldLock returns the shared lock on the running binary, which shows whether another server runs the same file. It
// returns nil if none is held.
func (s *Set) HeldLock() *sysinfo.ProgramLock {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lock
}

// RemoveLeftovers removes temporary files left by a crashed process: a half-written journal or a probed binary. It does
// nothing if another server runs the same binary, since the files may be in use.
func (s *Set) RemoveLeftovers() {
	lock := s.HeldLock()
	if lock == nil {
		return
	}
	if shared, err := lock.Shared(); err != nil || shared {
		return
	}
	err := s.started.Journal.Sweep()
	s.oldProbe.Do(func() { err = errors.Join(err, binfile.RemoveOwn(binfile.ProbePath(s.started.Program))) })
	if err != nil {
		s.log.Warn("cannot remove leftover files next to the binary", "error", err)
	}
}
