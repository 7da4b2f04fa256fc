package turn

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A commitState is this process's progress with the operator's commit. The Committed hook may migrate data for a long
// time, so it runs beside the control loop.
type commitState struct {
	calls cutoff.Hook

	mu       sync.Mutex
	applied  string        // decide.CommitKey of the commit that is completed here
	pending  bool          // the hook is running, or the pause after its failure
	since    time.Time     // when the running call began; zero if there is none
	returned chan struct{} // closed when the latest call has returned; nil before the first
	failures int           // consecutive failures of the hook
}

// Finalize carries out an operator's commit on this member: it deletes the previous binaries, and starts the
// application's Committed hook. If that fails, the loop chooses this step again.
func (t *Turn) Finalize(ctx context.Context, v *decide.View) error {
	key := decide.CommitKey(&v.Run)
	current := t.journal()
	if current.HasEnded(key) { // a restored backup has brought back an old commit
		t.commit.markApplied(key)
		return nil
	}
	if !current.Idle() {
		return fmt.Errorf("upgrade: the previous binary cannot be removed while the journal is in phase %q", current.Phase)
	}

	if err := t.deletePrevious(ctx, key); err != nil {
		return err
	}

	if t.c.Committed == nil {
		t.commit.markApplied(key)
		return nil
	}
	t.commit.begin()
	go t.callCommitted(ctx, key)
	return nil
}

// deletePrevious deletes the previous binaries, and saves key, which identifies the operator's commit, in the journal.
func (t *Turn) deletePrevious(ctx context.Context, key string) error {
	// The files go first, because the journal must list every file that may still be on disk.
	if err := t.Binaries.DeleteAll(ctx); err != nil {
		return fmt.Errorf("upgrade: remove the rollback target: %w", err)
	}

	return t.editJournal(func(j *journal.Journal) {
		*j = j.WithoutTarget()
		j.Commit = key
		j.Bake = journal.Bake{}
	})
}

// observe adds the state of the commit key to l.
func (s *commitState) observe(l *decide.Local, key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l.CommitApplied = s.applied == key || s.pending
	l.Committing = !s.since.IsZero()
}

// begin notes that the hook is being called.
func (s *commitState) begin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending = true
	s.since = time.Now().UTC()
	s.returned = make(chan struct{})
}

// end notes that the hook has returned err, and returns the number of its consecutive failures.
func (s *commitState) end(err error) (failures int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.since = time.Time{}
	close(s.returned)

	if err == nil {
		s.failures = 0
	} else {
		s.failures++
	}
	return s.failures
}

// allowRetry ends the pause after a failure.
func (s *commitState) allowRetry() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending = false
}

// markApplied notes that nothing is left to do for the commit key.
func (s *commitState) markApplied(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.applied = key
	s.pending = false
}
