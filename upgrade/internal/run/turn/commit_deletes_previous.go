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

// ResumeCommit calls the Committed hook again if it has failed or was interrupted, and the next archive has since
// replaced the commit in the record. Only the loop calls it.
func (t *Turn) ResumeCommit(ctx context.Context, v *decide.View) {
	saved := t.journal()
	inRecord := decide.CommitKey(&v.Run) == saved.Commit // Finalize then calls the hook
	if !saved.CommitPending || inRecord || t.c.Committed == nil {
		return
	}

	// A restart would interrupt the hook again.
	mayRestart := !saved.Idle() || v.Run.Turn(t.Self) != nil || v.Run.Restart.InProgress() ||
		v.Local.Restart.DrainedFor != ""
	if mayRestart || t.Started.Ending() || !t.commit.isDue(saved.Commit) {
		return
	}
	t.commit.begin()
	go t.callCommitted(ctx, saved.Commit)
}

// deletePrevious deletes the previous binaries, and saves key, which identifies the operator's commit, in the journal.
func (t *Turn) deletePrevious(ctx context.Context, key string) error {
	// The files go first, because the journal must list every file that may still be on disk.
	if err := t.Binaries.DeleteAll(ctx); err != nil {
		return fmt.Errorf("upgrade: remove the rollback target: %w", err)
	}
	if err := t.Data.forgetDatabases(); err != nil {
		return fmt.Errorf("upgrade: remove the copies of the databases: %w", err)
	}

	return t.editJournal(func(j *journal.Journal) {
		*j = j.WithoutTarget()
		j.Commit = key
		j.CommitPending = t.c.Committed != nil
		j.Bake = journal.Bake{}
		j.Databases = journal.Databases{}
	})
}

// observe adds the state of the commit key to l.
func (s *commitState) observe(l *decide.Local, key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l.CommitApplied = s.applied == key || s.pending
	l.Committing = !s.since.IsZero()
}

// isDue reports whether the hook has yet to succeed for the commit key, and may be called now.
func (s *commitState) isDue(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.applied != key && !s.pending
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
