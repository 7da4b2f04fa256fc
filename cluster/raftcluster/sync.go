package raftcluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/wait"
)

// Sync implements cluster.Membership. A member that leads confirms that it does, and
// waits for its own state machine. Any other asks the leader how far its state machine
// has to come, and waits for that. Sync does not use the commit index of the local raft,
// which is 0 after a start. It waits during elections. It does not wait for a leader that
// runs the version from before this package: nobody answers there.
//
// Raft does not tell when an entry is applied. So Sync looks again after 1 ms, and then
// less and less often, down to every 50 ms.
func (m *Member) Sync(ctx context.Context) error {
	if ctx.Err() != nil {
		return fmt.Errorf("raftcluster: sync: %w", context.Cause(ctx))
	}
	reply, err := m.onLeader(ctx, []byte{wireVersion, askIndex})
	if err != nil {
		return fmt.Errorf("raftcluster: sync: %w", err)
	}
	index, n := binary.Uvarint(reply)
	if n <= 0 {
		return fmt.Errorf("raftcluster: sync: the leader answered %d bytes that are not an index", len(reply))
	}
	if err := m.awaitApplied(ctx, index); err != nil {
		return fmt.Errorf("raftcluster: sync: %s has applied entry %d, and waits for %d: %w", m.c.Local, m.c.Applied(), index, err)
	}
	return nil
}

// awaitApplied returns nil once the local state machine has applied the entry at
// index.
func (m *Member) awaitApplied(ctx context.Context, index uint64) error {
	return m.until(ctx, func() bool { return m.c.Applied() >= index || m.c.appliedThrough != nil && m.c.appliedThrough(index) })
}

// awaitStored returns nil once the local log has the entry at index.
func (m *Member) awaitStored(ctx context.Context, index uint64) error {
	return m.until(ctx, func() bool { return m.c.Raft.LastIndex() >= index })
}

func (m *Member) until(ctx context.Context, reached func() bool) error {
	for attempt := 0; !reached(); attempt++ {
		if m.c.Raft.State() == raft.Shutdown {
			return raft.ErrRaftShutdown
		}
		if wait.For(ctx, backoff.Delay(attempt, time.Millisecond, 50*time.Millisecond)) != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

// A barrier is the last one that this member wrote as leader.
type barrier struct {
	mu    sync.Mutex
	term  uint64 // in which
	index uint64 // what the state machine has gone through at least
}

// errAgain is wrapped by errors after which the same request may be made again,
// here or elsewhere.
var errAgain = errors.New("try again")

// syncAsLeader returns once the local state machine has applied everything that was
// committed when settle was called, and the index of the last entry that it has
// applied. It fails if the local member does not lead.
//
// What is committed and what the state machine has seen cannot be compared as
// they are. The commit index of a new leader may lag until an entry of its own
// term is committed, and entries that are raft's own, such as the first one of
// each leader, never reach the state machine. A Barrier is past both: the first
// settle of a term writes one, and later ones only where the log ends with
// entries of raft's own. All others write nothing.
func (m *Member) syncAsLeader(ctx context.Context) (uint64, error) {
	term := m.c.Raft.CurrentTerm()
	if !m.leads() {
		return 0, fmt.Errorf("%s does not lead: %w", m.c.Local, errAgain)
	}
	passed, known := m.barrier.indexIn(term)
	if known {
		if err := m.wait(ctx, m.c.Raft.VerifyLeader); err != nil {
			return 0, err
		}
		// If the term is still the same, this member has led all the time.
		if m.c.Raft.CurrentTerm() != term {
			return 0, fmt.Errorf("leadership of %s has changed: %w", m.c.Local, errAgain)
		}
		commit := m.c.Raft.CommitIndex()
		if passed >= commit || m.appliedSoon(ctx, commit) {
			return m.c.Applied(), nil
		}
	}
	var future raft.Future
	if err := m.wait(ctx, func() raft.Future { future = m.c.Raft.Barrier(enqueueTime); return future }); err != nil {
		return 0, err
	}
	if f, ok := future.(raft.IndexFuture); ok && m.c.Raft.CurrentTerm() == term {
		m.barrier.advance(term, f.Index())
	}
	return m.c.Applied(), nil
}

// appliedSoon says whether the state machine gets to index within a few milliseconds,
// as it does in a cluster that is busy: a barrier costs more.
func (m *Member) appliedSoon(ctx context.Context, index uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Millisecond)
	defer cancel()
	return m.awaitApplied(ctx, index) == nil
}

func (b *barrier) indexIn(term uint64) (index uint64, known bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.index, b.term == term && b.index > 0
}

func (b *barrier) advance(term, index uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if term > b.term || term == b.term && index > b.index {
		b.term, b.index = term, index
	}
}

// enqueueTime is how long raft has to take an entry. It takes none while its
// loop is held up by a disk.
const enqueueTime = time.Second

// wait makes a future and waits for it. An error of raft may mean anything,
// from "does not lead" to "may still be committed": it wraps errAgain too. When
// ctx is done, what was begun goes on.
func (m *Member) wait(ctx context.Context, begin func() raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- begin().Error() }()
	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("%w; %w", err, errAgain)
		}
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
