package raftcluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/wait"
)

// TransferLeadership transfers raft leadership from the local member to a healthy voter. It does nothing on a follower.
// It probes the candidates and tries them in turn, because raft's own choice considers only the log and may be a dead
// member. The preferred candidate is the one given in to.
//
// It returns nil once another member leads. After the local member has stepped down, it also returns nil if ctx is done
// or the election takes unusually long.
//
// The error wraps [errors.ErrUnsupported] if there is no other voter, or if raft's ProtocolVersion is below 3.
// Unresponsive voters cause an ordinary error, because they may recover.
//
// After a failed attempt, raft accepts no entries for a while. If the successor accepted the connection and then hung,
// that can last until the timeout of raft's transport.
func (m *Member) TransferLeadership(ctx context.Context, to cluster.MemberID) error {
	if ctx.Err() != nil {
		return fmt.Errorf("raftcluster: transfer leadership of %s: %w", m.c.Local, context.Cause(ctx))
	}
	if !m.leads() {
		return nil
	}

	servers := m.servers()
	if !slices.ContainsFunc(servers, m.isOtherVoter) {
		return fmt.Errorf("raftcluster: transfer leadership of %s: there is no other voter: %w",
			m.c.Local, errors.ErrUnsupported)
	}
	if to == m.Self() {
		return nil // a caller names the local member only to test whether transfers are supported
	}

	// A server counts as unhealthy until its configuration is confirmed as committed, so try to confirm it first.
	servers = m.tryToConfirm(ctx, servers)
	healthy, err := m.healthy(ctx, servers, 0) // reuses no finished probe
	if err != nil {
		return fmt.Errorf("raftcluster: transfer leadership of %s: %w", m.c.Local, err)
	}

	failure := errors.New("no other voter is healthy")
	for _, candidate := range m.successors(servers, healthy, raft.ServerID(to)) {
		failure = m.transfer(ctx, candidate)
		if failure == nil {
			return nil
		}
		m.c.Logger.Warn("no member took over leadership", "by", candidate.ID, "error", failure)
		if ctx.Err() != nil {
			break
		}
	}
	return fmt.Errorf("raftcluster: transfer leadership of %s: %w", m.c.Local, failure)
}

// tryToConfirm returns servers if all are confirmed. Otherwise it commits an entry and lists them again, because after
// an election the configuration is unconfirmed until the leader commits one. If that fails, they stay unconfirmed.
func (m *Member) tryToConfirm(ctx context.Context, servers []listedServer) []listedServer {
	if !slices.ContainsFunc(servers, func(s listedServer) bool { return !s.confirmed }) {
		return servers
	}
	_, _ = m.syncAsLeader(ctx)
	return m.servers()
}

// successors returns the other voters among servers that are healthy, with preferred first.
func (m *Member) successors(servers []listedServer, healthy []bool, preferred raft.ServerID) []raft.Server {
	var candidates []raft.Server
	for i, server := range servers {
		if !healthy[i] || !m.isOtherVoter(server) {
			continue
		}
		if server.ID == preferred {
			candidates = slices.Insert(candidates, 0, server.Server)
		} else {
			candidates = append(candidates, server.Server)
		}
	}
	return candidates
}

func (m *Member) isOtherVoter(s listedServer) bool {
	return s.ID != m.c.Local && s.Suffrage == raft.Voter
}

// electionTime is how long awaitSuccessor waits for a new leader.
const electionTime = 5 * time.Second

// transfer asks raft to transfer leadership to s, and waits for the election. It returns nil if the local member no
// longer leads, even if the new leader is not s.
func (m *Member) transfer(ctx context.Context, s raft.Server) error {
	for attempt := 0; ; attempt++ {
		err := m.wait(ctx, func() raft.Future { return m.c.Raft.LeadershipTransferToServer(s.ID, s.Address) })
		switch {
		case err == nil || errors.Is(err, raft.ErrNotLeader): // the local member has stepped down, now or earlier
			return m.awaitSuccessor(ctx)
		case !earlierTransferPending(err):
			return transferFailure(s.ID, err)
		case !m.leads(): // the earlier transfer has succeeded meanwhile
			return m.awaitSuccessor(ctx)
		}

		if wait.For(ctx, backoff.Delay(attempt, 10*time.Millisecond, 200*time.Millisecond)) != nil {
			return fmt.Errorf("to %s: %w, after: %w", s.ID, context.Cause(ctx), err)
		}
	}
}

// earlierTransferPending reports whether raft has rejected a leadership transfer because of an earlier one. Raft queues
// only one transfer, which cannot be cancelled, so the caller has to retry.
func earlierTransferPending(err error) bool {
	return errors.Is(err, raft.ErrLeadershipTransferInProgress) || errors.Is(err, raft.ErrEnqueueTimeout)
}

// transferFailure returns the error for a leadership transfer to successor that raft has failed with err.
func transferFailure(successor raft.ServerID, err error) error {
	if errors.Is(err, raft.ErrUnsupportedProtocol) {
		return fmt.Errorf("to %s: %w, set raft's ProtocolVersion to 3: %w",
			successor, raft.ErrUnsupportedProtocol, errors.ErrUnsupported)
	}
	return fmt.Errorf("to %s: %w", successor, err)
}

// awaitSuccessor waits for the election after a transfer, and fails if the local member wins it. Raft's nil error shows
// only that the member had stepped down at that moment. The new leader is not asked to confirm, because the caller
// watches for its takeover in the record.
func (m *Member) awaitSuccessor(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, electionTime)
	defer cancel()
	for {
		changed := m.LeaderChanged()
		_, leader := m.c.Raft.LeaderWithID()
		switch {
		case leader != "" && leader != m.c.Local:
			return nil
		case leader == m.c.Local && m.leads():
			return fmt.Errorf("%s was elected again", m.c.Local)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil // the local member does not lead, which is all that nil promises
		}
	}
}
