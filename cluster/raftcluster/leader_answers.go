package raftcluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/tracking"
)

// attemptTimeout limits one request to the leader, so that a frozen leader does not block a retry at its successor.
const attemptTimeout = 5 * time.Second

// Answer handles a request that another member has sent with its [Call] function, and returns the reply to send back.
// It returns an error only if ctx is done; all other failures are encoded in the reply.
//
// A follower does not forward requests that are meant for the leader. Its reply makes the sender look for the leader
// again.
func (m *Member) Answer(ctx context.Context, request []byte) ([]byte, error) {
	timedOut := fmt.Errorf("%s takes longer than %v: %w", m.c.Local, attemptTimeout, errAgain)
	limit, cancel := context.WithTimeoutCause(ctx, attemptTimeout, timedOut)
	defer cancel()
	result, err := m.execute(limit, request)
	if ctx.Err() != nil {
		return nil, fmt.Errorf("raftcluster: answer: %w", context.Cause(ctx))
	}
	return encodeReply(result, err), nil
}

// execute decodes a member's request, carries it out locally, and returns the result. A request is a ping, a query for
// the log index that an up-to-date member must have applied, or a read or compare-and-swap of the shared upgrade
// record.
func (m *Member) execute(ctx context.Context, request []byte) ([]byte, error) {
	if len(request) < 2 || request[0] != wireVersion {
		return nil, fmt.Errorf("%s does not know this request: %w", m.c.Local, tracking.ErrFormat)
	}
	kind := request[1]
	argument := request[2:]

	switch kind {
	case askPing:
		return m.answerPing(ctx, argument)

	case askIndex:
		index, err := m.syncAsLeader(ctx)
		return binary.AppendUvarint(nil, index), err

	case askLoad, askSwap:
		store := m.store.Load()
		if store == nil {
			return nil, fmt.Errorf("%s leads and has no Store: %w", m.c.Local, errRefused)
		}
		if kind == askLoad {
			return store.load(ctx, string(argument))
		}
		return store.propose(ctx, argument)
	}
	return nil, fmt.Errorf("%s does not know requests of kind %d: %w", m.c.Local, kind, tracking.ErrFormat)
}

// answerPing returns the local member's ID once the local log has the caller's commit index, which argument carries.
func (m *Member) answerPing(ctx context.Context, argument []byte) ([]byte, error) {
	index, _ := binary.Uvarint(argument)
	if err := m.awaitStored(ctx, index); err != nil {
		return nil, fmt.Errorf("%s has entry %d in its log, and waits for %d: %w; %w",
			m.c.Local, m.c.Raft.LastIndex(), index, err, errAgain)
	}
	return []byte(m.c.Local), nil
}

// errHungUp is returned by a Call if the member accepts the connection and closes it without a reply. A raft server
// without this package does so, because it does not know these requests.
var errHungUp = errors.New("it closed the connection, as a version without leaderlast does")

// maxHungUp is how many consecutive hang-ups show that the leader lacks this package. One is not enough, because a
// leader that is shutting down may hang up too.
const maxHungUp = 3

// onLeader runs an idempotent request on the current leader, and retries temporary failures until ctx is done.
func (m *Member) onLeader(ctx context.Context, request []byte) ([]byte, error) {
	var lastErr error
	hangUps := 0 // in a row
	for attempt := 0; ; attempt++ {
		leaderChanged := m.LeaderChanged()
		result, err := m.attempt(ctx, request)
		if err == nil {
			return result, nil
		}

		// Errors after the end of ctx say little, so they do not replace an earlier one.
		if ctx.Err() == nil || lastErr == nil {
			lastErr = err
		}
		if errors.Is(err, errHungUp) {
			hangUps++
		} else {
			hangUps = 0
		}

		switch {
		case ctx.Err() != nil:
			return nil, fmt.Errorf("%w, after: %v", context.Cause(ctx), lastErr)
		case givesUpOnLeader(request, hangUps):
			// The leader keeps hanging up, as a binary without this library does. Only Sync gives up for that reason.
			return nil, fmt.Errorf("the leader %s does not seem to include leaderlast yet: %w: %w",
				m.leader(), errHungUp, errors.ErrUnsupported)
		case m.c.Raft.State() == raft.Shutdown:
			return nil, fmt.Errorf("%s: %w", m.c.Local, raft.ErrRaftShutdown)
		case !errors.Is(err, errAgain): // the failure is not temporary
			return nil, err
		}

		m.c.Logger.Debug("the leader has not answered yet", "error", err)
		pauseBeforeRetry(ctx, attempt, leaderChanged)
	}
}

// givesUpOnLeader reports whether to stop retrying request after the leader has hung up that many times in a row. Such
// a leader probably runs a binary without this library. Only the request of Sync gives up, because a server that calls
// Sync at startup would otherwise wait in vain.
func givesUpOnLeader(request []byte, hangUps int) bool {
	return hangUps == maxHungUp && request[1] == askIndex // the second byte is the kind of request
}

// pauseBeforeRetry waits for a delay that grows with attempt. It returns early if the leader changes or ctx is done.
func pauseBeforeRetry(ctx context.Context, attempt int, leaderChanged <-chan struct{}) {
	delay := time.NewTimer(backoff.Delay(attempt, 10*time.Millisecond, 200*time.Millisecond))
	select {
	case <-leaderChanged:
	case <-delay.C:
	case <-ctx.Done():
	}
	delay.Stop()
}

// attempt runs the request once on the current leader, which may be the local member. It stops waiting if the leader
// changes.
func (m *Member) attempt(ctx context.Context, request []byte) ([]byte, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	timedOut := fmt.Errorf("no answer for %v: %w", attemptTimeout, errAgain)
	ctx, cancel := context.WithTimeoutCause(ctx, attemptTimeout, timedOut)
	defer cancel()

	addr, leader := m.c.Raft.LeaderWithID()
	switch {
	case leader == m.c.Local:
		return m.execute(ctx, request)
	case leader == "":
		return nil, fmt.Errorf("no leader is known: %w", errAgain)
	}
	return m.callUntilDeposed(ctx, m.leaderEntry(leader, addr), request)
}

// leaderEntry returns the leader's entry in the local raft configuration. That configuration may not have one yet, and
// the result is then a voter at addr.
func (m *Member) leaderEntry(leader raft.ServerID, addr raft.ServerAddress) raft.Server {
	entry := raft.Server{Suffrage: raft.Voter, ID: leader, Address: addr}
	for _, s := range m.c.Raft.GetConfiguration().Configuration().Servers {
		if s.ID == leader {
			entry = s
		}
	}
	return entry
}

// callUntilDeposed sends request to leader, and returns the reply. It stops waiting once that member no longer leads,
// because a leader that was replaced may never answer.
func (m *Member) callUntilDeposed(ctx context.Context, leader raft.Server, request []byte) ([]byte, error) {
	type reply struct {
		data []byte
		err  error
	}
	done := make(chan reply, 1)
	go func() {
		data, err := m.call(ctx, leader, request)
		done <- reply{data, err}
	}()

	// Wait for the reply. Get the channel before each check of the leader, so that no change is missed.
	for {
		leaderChanged := m.LeaderChanged()
		if _, current := m.c.Raft.LeaderWithID(); current != leader.ID {
			return nil, fmt.Errorf("the former leader %s has not answered: %w", leader.ID, errAgain)
		}
		select {
		case r := <-done:
			return r.data, r.err
		case <-leaderChanged:
		case <-ctx.Done():
			return nil, fmt.Errorf("the leader %s has not answered: %w", leader.ID, context.Cause(ctx))
		}
	}
}

// call sends a request to another member through Config.Call, and decodes the reply.
func (m *Member) call(ctx context.Context, to raft.Server, request []byte) ([]byte, error) {
	if m.c.Call == nil {
		return nil, fmt.Errorf("%s cannot ask %s: Config.Call is required in a cluster of more than one: %w", m.c.Local, to.ID, errRefused)
	}
	reply, err := m.c.Call(ctx, to, request)
	if err != nil {
		return nil, fmt.Errorf("ask %s at %s: %w; %w", to.ID, to.Address, err, errAgain)
	}
	result, err := decodeReply(reply)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", to.ID, err)
	}
	return result, nil
}

// ping checks that s responds, has the expected ID, and has stored every entry that is locally known to be committed. A
// member that cannot write its log, as on a full disk, keeps responding but does not contribute to a quorum. ctx limits
// how long s may take to catch up.
func (m *Member) ping(ctx context.Context, s raft.Server) error {
	request := binary.AppendUvarint([]byte{wireVersion, askPing}, m.c.Raft.CommitIndex())
	id, err := m.call(ctx, s, request)
	if err == nil && raft.ServerID(id) != s.ID {
		err = fmt.Errorf("%q answers at %s in place of %s", id, s.Address, s.ID)
	}
	return err
}
