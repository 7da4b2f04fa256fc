package journal

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A Store is the journal of the local program in one process: what Boot, the
// Orchestrator and the guard know of it, and the one way to change it.
type Store struct {
	mu      sync.Mutex // held while the file is written, never while waiting for anything else
	binary  binfile.Program
	j       Journal
	sealed  bool // the program is being put back: nothing else may be written
	lent    bool // another process writes the journal
	renamed bool // the program was put back, and that may not be durable yet
}

// NewStore returns an empty journal of p, which was not read.
func NewStore(p binfile.Program) *Store { return &Store{binary: p} }

// Open reads the journal of p. After an error it is one that cannot be changed.
func (s *Store) Open(p binfile.Program) (Journal, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var err error
	s.binary = p
	s.j, err = Load(p)
	return s.j, err
}

// ErrReturning is why a sealed journal is not changed.
var ErrReturning = errors.New("a rollback to the previous binary is in progress: start the server again")

// errConfirmed is why a program is not put back that was found to be no good at the
// moment at which it was confirmed.
var errConfirmed = errors.New("it was confirmed at the same moment, and stays installed")

// Seal is the last change by this process, to put the program from before back.
func (s *Store) Seal(change func(*Journal)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.j.Confirmed && s.j.Phase == PhaseRunning {
		return errConfirmed
	}
	err := s.write(change)
	s.sealed = s.sealed || err == nil
	return err
}

// SealInMemory is Seal for a process that cannot write the file. It may follow a Seal.
func (s *Store) SealInMemory(change func(*Journal)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.j.Confirmed && s.j.Phase == PhaseRunning {
		return errConfirmed
	}
	change(&s.j)
	s.sealed = true
	return nil
}

// NoteCut is Note for work that a restart has cut, unless text is empty. It also works after Seal, since an automatic
// rollback stops the application after that. The caller logs the cause, so a failure to write is ignored.
func (s *Store) NoteCut(text string) {
	if text == "" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.j.Cuts = append(slices.Clip(s.j.Cuts), Cut{Run: s.j.Run, Text: text})
	_ = s.save(s.j)
}

// Now returns the journal as this process knows it.
func (s *Store) Now() Journal {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.j
}

// Settle has j take the place of a journal that says that the program is being
// put back. It is written with the next change: until then the next start finds
// the same again, and does the same.
func (s *Store) Settle(j Journal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.j, s.renamed = j, true
}

// save writes j, and before that what it tells of.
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
	_ = binfile.RemoveOwn(precountedPath(s.binary)) // it follows on another one
	return nil
}

// errLent is why the journal is not changed between Lend and Reload.
var errLent = errors.New("this process has handed over to a new one")

// Lend leaves the journal to the successor of a hand-over, until Reload.
func (s *Store) Lend() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lent = true
}

// Reload reads what the program that had this one's place meanwhile has written.
func (s *Store) Reload() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	j, err := Load(s.binary)
	if s.lent = false; err == nil {
		s.j = j
	}
	return err
}

// Edit changes the journal durably. After an error nothing has changed.
func (s *Store) Edit(change func(*Journal)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.write(change)
}

func (s *Store) writable() error {
	switch {
	case s.sealed:
		return ErrReturning
	case s.lent:
		return errLent
	}
	return nil
}

// write is edit while mu is held.
func (s *Store) write(change func(*Journal)) error {
	if err := s.writable(); err != nil {
		return err
	}
	j := s.j
	change(&j)
	if err := s.save(j); err != nil {
		return err
	}
	s.j = j
	return nil
}

// Note changes the journal, and for this process even if it cannot be written.
func (s *Store) Note(change func(*Journal)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.writable(); err != nil {
		return err
	}
	change(&s.j)
	return s.save(s.j)
}

// Refuse has every change fail with err: the journal is another process's.
func (s *Store) Refuse(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.j.Broken = err
}

// Sweep removes what writes of processes that died have left.
func (s *Store) Sweep() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := errors.Join(durable.SweepTemps(binfile.JournalPath(s.binary)), durable.SweepTemps(binfile.SparePath(s.binary)))
	if !s.j.InFlight() {
		err = errors.Join(err, binfile.RemoveOwn(binfile.SparePath(s.binary)))
	}
	return err
}
