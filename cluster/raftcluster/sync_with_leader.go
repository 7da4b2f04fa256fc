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

// Sync waits until the local state machine has applied everything that the cluster had committed at the time of the
// call. It waits through elections, but fails early with [errors.ErrUnsupported] if the leader's binary lacks this
// package.
//
// A leader first confirms its leadership, and a follower asks the leader for the index to reach. The local commit index
// is not used, because it is 0 after a start. Raft does not signal applied entries, so Sync polls at intervals that
// grow from 1 ms to 50 ms.
//
// The confirmation is [raft.Raft.VerifyLeader], which also counts replies to earlier requests, and those of non-voters.
// A replaced leader can therefore pass until it steps down, for example if a reply was delayed beyond an election. Sync
// then misses the entries of the new leader.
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
	caughtUp := m.c.Replica.CatchesUp(index)
	if err := m.awaitApplied(ctx, index); err != nil {
		return fmt.Errorf("raftcluster: sync: %s has applied entry %d, and waits for %d: %w", m.c.Local, m.c.Applied(), index, err)
	}
	caughtUp()
	return nil
}

// awaitApplied returns nil once the local state machine has applied the entry at
// index.
func (m *Member) awaitApplied(ctx context.Context, index uint64) error {
	return m.until(ctx, func() bool {
		if m.c.Applied() >= index {
			return true
		}
		return m.c.appliedThrough != nil && m.c.appliedThrough(index)
	})
}

// awaitStored returns nil once the local log has the entry at index.
func (m *Member) awaitStored(ctx context.Context, index uint64) error {
	return m.until(ctx, func() bool { return m.c.Raft.LastIndex() >= index })
}

// until polls reached with backoff until it returns true. It fails if raft shuts down or ctx is done.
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

// A barrier records the last raft Barrier that this member completed as the leader.
type barrier struct {
	mu    sync.Mutex
	term  uint64 // term in which it was written
	index uint64 // the state machine has processed the log at least up to here
}

// errAgain marks temporary errors, after which the request may be retried on this or another member.
var errAgain = errors.New("try again")

// syncAsLeader waits until the local state machine has applied everything that was committed at the time of the call,
// and returns the applied index. It fails if the local member is not the leader.
//
// The commit index and the applied index cannot simply be compared. A new leader's commit index may lag until an entry
// of its own term is committed, and raft's internal entries never reach the state machine. A Barrier solves both
// problems.
func (m *Member) syncAsLeader(ctx context.Context) (uint64, error) {
	term := m.c.Raft.CurrentTerm()
	if !m.leads() {
		return 0, fmt.Errorf("%s does not lead: %w", m.c.Local, errAgain)
	}

	// If this term has had a Barrier, the commit index is current. Then try to avoid writing another Barrier.
	if barrierIndex, hasBarrier := m.barrier.indexIn(term); hasBarrier {
		if err := m.verifyLeadsSince(ctx, term); err != nil {
			return 0, err
		}

		// The state machine is up to date if nothing was committed after the Barrier, or if it catches up promptly.
		commit := m.c.Raft.CommitIndex()
		if barrierIndex >= commit || m.appliedSoon(ctx, commit) {
			return m.c.Applied(), nil
		}
	}

	// This is the first call in the term, or the state machine has not reached the commit index promptly, as when the
	// log ends with internal entries.
	if err := m.writeBarrier(ctx, term); err != nil {
		return 0, err
	}
	return m.c.Applied(), nil
}

// verifyLeadsSince returns nil if a quorum confirms the local member as the leader, and term is still the current
// term. The member has then led all the time since it read term.
func (m *Member) verifyLeadsSince(ctx context.Context, term uint64) error {
	if err := m.wait(ctx, m.c.Raft.VerifyLeader); err != nil {
		return err
	}
	if m.c.Raft.CurrentTerm() != term {
		return fmt.Errorf("leadership of %s has changed: %w", m.c.Local, errAgain)
	}
	return nil
}

// writeBarrier commits a Barrier, which waits until all earlier entries are applied. If term is still the current term,
// it remembers the Barrier's log index for later calls of syncAsLeader.
func (m *Member) writeBarrier(ctx context.Context, term uint64) error {
	var future raft.Future
	start := func() raft.Future {
		future = m.c.Raft.Barrier(enqueueTime)
		return future
	}
	if err := m.wait(ctx, start); err != nil {
		return err
	}

	if f, ok := future.(raft.IndexFuture); ok && m.c.Raft.CurrentTerm() == term {
		m.barrier.advance(term, f.Index())
	}
	return nil
}

// appliedSoon reports whether the state machine reaches index within a few milliseconds. In a busy cluster it usually
// does, which saves a Barrier.
func (m *Member) appliedSoon(ctx context.Context, index uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Millisecond)
	defer cancel()
	return m.awaitApplied(ctx, index) == nil
}

// indexIn returns the log index of the last raft Barrier that this member completed, and whether that was in term. If
// so, the leader's commit index is current, and a read may not need another Barrier.
func (b *barrier) indexIn(term uint64) (index uint64, known bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.index, b.term == term && b.index > 0
}

// advance records the term and log index of a completed raft Barrier, so that later reads in that term can avoid
// writing another. It keeps a later one if that is already known.
func (b *barrier) advance(term, index uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	laterInSameTerm := term == b.term && index > b.index
	if term > b.term || laterInSameTerm {
		b.term = term
		b.index = index
	}
}

// enqueueTime is how long raft may take to accept an entry. It accepts none while its loop waits for the disk.
const enqueueTime = time.Second

// wait starts a raft operation with begin, and waits for its result. Raft's errors range from "not the leader" to "may
// still be committed", so all of them are wrapped in errAgain. If ctx is done first, the operation continues.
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
