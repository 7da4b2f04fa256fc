package journal

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A Store holds the journal of the running binary for Boot, the Orchestrator and the guard, and is their only way to
// change it. It is safe for concurrent use.
type Store struct {
	mu      sync.Mutex // held while the file is written, never while waiting for anything else
	binary  binfile.Program
	j       Journal
	changes uint64 // see Changes
	sealed  bool   // a rollback has begun, so further changes are refused
	lent    bool   // another process writes the journal
	renamed bool   // a rollback has renamed the binary, and that may not be durable yet
}

// NewStore returns a Store for p with an empty journal. It does not read the file.
func NewStore(p binfile.Program) *Store { return &Store{binary: p} }

// Open reads the journal of p into s. After an error, the journal cannot be written.
func (s *Store) Open(p binfile.Program) (Journal, error) {
	s.lockForChange()
	defer s.mu.Unlock()

	var err error
	s.binary = p
	s.j, err = Load(p)
	return s.j, err
}

// ErrRollingBack is returned for a change to the journal after [Store.Seal].
var ErrRollingBack = errors.New("a rollback to the previous binary is in progress: start the server again")

// errConfirmed is returned if a rollback loses the race with the binary's confirmation.
var errConfirmed = errors.New("it was confirmed at the same moment, and stays installed")

// Seal durably applies the change that begins a rollback, and makes later changes by this process fail. It returns an
// error if the binary is already confirmed.
func (s *Store) Seal(change func(*Journal)) error {
	s.lockForChange()
	defer s.mu.Unlock()

	if s.j.Confirmed && s.j.Phase == PhaseRunning {
		return errConfirmed
	}
	if err := s.write(change); err != nil {
		return err
	}
	s.sealed = true
	return nil
}

// EditAndSeal is like [Store.Edit], for a change that reports whether it has begun the rollback of an accepted or
// restored binary. If so, later changes by this process fail, as after [Store.Seal].
func (s *Store) EditAndSeal(change func(*Journal) (begun bool)) error {
	s.lockForChange()
	defer s.mu.Unlock()

	var begun bool
	if err := s.write(func(j *Journal) { begun = change(j) }); err != nil {
		return err
	}
	s.sealed = begun
	return nil
}

// Sealed reports whether this process has begun to roll itself back.
func (s *Store) Sealed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sealed
}

// SealInMemory is like [Store.Seal] but does not write the file, for a process that is unable to. It may follow a Seal.
func (s *Store) SealInMemory(change func(*Journal)) error {
	s.lockForChange()
	defer s.mu.Unlock()

	if s.j.Confirmed && s.j.Phase == PhaseRunning {
		return errConfirmed
	}

	change(&s.j)
	s.sealed = true
	return nil
}

// NoteCut records a description of work that a restart has aborted, for the next process to report, unless text is
// empty. It also works after Seal, since an automatic rollback stops the application after sealing. The caller logs the
// cause, so a write error is ignored.
func (s *Store) NoteCut(text string) { s.noteCut(Cut{Text: text}) }

// NoteCutJobs is like NoteCut, for the application's own work rather than its connections.
func (s *Store) NoteCutJobs(text string) { s.noteCut(Cut{Text: text, Jobs: true}) }

func (s *Store) noteCut(cut Cut) {
	if cut.Text == "" {
		return
	}

	s.lockForChange()
	defer s.mu.Unlock()

	cut.Run = s.j.Run
	s.j.Cuts = append(slices.Clip(s.j.Cuts), cut)
	_ = s.save(s.j)
}

// Now returns the journal as this process knows it.
func (s *Store) Now() Journal {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.j
}

// Changes returns a number that increases whenever the result of Now may have changed.
func (s *Store) Changes() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changes
}

// lockForChange locks s.mu. Every method that may change s.j must use it.
func (s *Store) lockForChange() {
	s.mu.Lock()
	s.changes++
}

// Settle replaces the journal of a completed rollback with j, in memory only. j is written with the next change. Until
// then, another start would find the old state and reach the same result.
func (s *Store) Settle(j Journal) {
	s.lockForChange()
	defer s.mu.Unlock()
	s.j = j
	s.renamed = true
}

// save writes j, after making a preceding rename of the binary durable.
func (s *Store) save(j Journal) error {
	if s.renamed {
		if err := durable.SyncDir(s.binary.Dir()); err != nil {
			return fmt.Errorf("upgrade: journal: %w", err)
		}
		s.renamed = false
	}

	if err := j.Save(s.binary); err != nil {
		return err
	}
	_ = binfile.RemoveOwn(precountedPath(s.binary)) // it was derived from an older journal
	return nil
}

// errLent is returned for a change to the journal between Lend and Reload.
var errLent = errors.New("this process has handed over to a new one")

// Lend makes changes fail until Reload, because the new process of a hand-over now owns the journal.
func (s *Store) Lend() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lent = true
}

// Reload rereads the journal, which another process may have written, and lets this process change it again after a
// failed hand-over.
func (s *Store) Reload() error {
	s.lockForChange()
	defer s.mu.Unlock()

	loaded, err := Load(s.binary)
	s.lent = false
	if err != nil {
		return err
	}
	s.j = loaded
	return nil
}

// Edit changes the journal durably. After an error nothing has changed.
func (s *Store) Edit(change func(*Journal)) error {
	s.lockForChange()
	defer s.mu.Unlock()
	return s.write(change)
}

// writable returns an error if a rollback or hand-over forbids this process to change the journal.
func (s *Store) writable() error {
	switch {
	case s.sealed:
		return ErrRollingBack
	case s.lent:
		return errLent
	}
	return nil
}

// write applies change to the journal and saves it, keeping the old state on error. s.mu must be held.
func (s *Store) write(change func(*Journal)) error {
	if err := s.writable(); err != nil {
		return err
	}

	next := s.j
	change(&next)
	if err := s.save(next); err != nil {
		return err
	}
	s.j = next
	return nil
}

// Note changes the journal like Edit, but keeps the change in memory even if writing the file fails.
func (s *Store) Note(change func(*Journal)) error {
	s.lockForChange()
	defer s.mu.Unlock()

	if err := s.writable(); err != nil {
		return err
	}

	change(&s.j)
	return s.save(s.j)
}

// Refuse makes every later write fail with err, because another process owns the journal.
func (s *Store) Refuse(err error) {
	s.lockForChange()
	defer s.mu.Unlock()
	s.j.Broken = err
}

// Sweep removes temporary journal files left by crashed processes, and the file that reserves space for a full disk if
// it is no longer needed.
func (s *Store) Sweep() error {
	s.lockForChange()
	defer s.mu.Unlock()

	journalErr := durable.SweepTemps(binfile.JournalPath(s.binary))
	spareErr := durable.SweepTemps(binfile.SparePath(s.binary))
	err := errors.Join(journalErr, spareErr)

	if !s.j.InFlight() {
		err = errors.Join(err, binfile.RemoveOwn(binfile.SparePath(s.binary)))
	}
	return err
}
