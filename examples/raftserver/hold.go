package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/raftcluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// holdVariable is the environment variable with the Unix socket of a test that pauses this server during an upgrade. If
// it is unset, no hook is wrapped.
const holdVariable = "RAFTKVD_HOLD"

// withTestHolds wraps the hooks, leadership transfers and record writes of c so that each first waits for a test's
// permission. Outside tests it returns c unchanged.
func withTestHolds(c upgrade.Config) upgrade.Config {
	h := holder{socket: os.Getenv(holdVariable), member: string(c.Cluster.Self())}
	if h.socket == "" {
		return c
	}
	record := c.Tracking
	c.Tracking = &heldStore{record, h}
	c.Cluster = &heldCluster{c.Cluster.(*raftcluster.Member), h}
	drain := c.Drain
	stop := c.Stop
	ready := c.Ready
	restart := c.Restart.Restart
	c.Drain = func(ctx context.Context) (func(), error) {
		h.awaitPermission(ctx, "drain", h.member)
		return drain(ctx)
	}
	c.Stop = func(ctx context.Context) error {
		h.awaitPermission(ctx, "stop", h.member)
		return stop(ctx)
	}
	c.Ready = func(ctx context.Context) error {
		if h.isRejoining(ctx, record) {
			h.awaitPermission(ctx, "ready", h.member)
		}
		return ready(ctx)
	}
	c.Restart.Restart = func(ctx context.Context, path string) error {
		h.awaitPermission(ctx, "exec", h.member)
		return restart(ctx, path)
	}
	return c
}

// snapshotVariable is the environment variable in which a test sets an interval for snapshots.
const snapshotVariable = "RAFTKVD_SNAPSHOTS"

// snapshotForTest asks r for snapshots until it shuts down, if a test wants that.
func snapshotForTest(r *raft.Raft) {
	every, err := time.ParseDuration(os.Getenv(snapshotVariable))
	for err == nil && !errors.Is(r.Snapshot().Error(), raft.ErrRaftShutdown) {
		time.Sleep(every)
	}
}

// A holder lets a test pause a member before each step of an upgrade.
type holder struct{ socket, member string }

// isRejoining reports whether the record shows this member as restarting or rejoining. Earlier calls of Ready are
// routine health checks.
func (h holder) isRejoining(ctx context.Context, record tracking.Store) bool {
	data, _, err := record.Load(ctx, tracking.KeyRun)
	if err != nil {
		return false
	}
	run, err := tracking.DecodeRun(data)
	t := run.Turn(h.member)
	return err == nil && t != nil && (t.State == tracking.Restarting || t.State == tracking.Rejoining)
}

// awaitPermission sends the test the next step and the member that it concerns, and waits for permission to continue.
// It returns at once if no test is listening.
func (h holder) awaitPermission(ctx context.Context, what, whom string) {
	c, err := net.Dial("unix", h.socket)
	if err != nil {
		return
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	fmt.Fprintf(c, "%s %s %s\n", h.member, what, whom)
	c.Read(make([]byte, 1)) // also returns when the test ends
}

// A heldStore pauses before each write to the record that changes a turn. The step is named after the turn's new state.
type heldStore struct {
	tracking.Store
	holder
}

// Swap implements tracking.Store.
func (s *heldStore) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	if before, rev, err := s.Load(ctx, key); err == nil && rev == old {
		s.holdTransitions(ctx, key, before, value)
	}
	return s.Store.Swap(ctx, key, old, value)
}

// holdTransitions compares the old and new values of a key. It waits for the test's permission for each turn that
// changes its state, ends or reports its result.
func (s *heldStore) holdTransitions(ctx context.Context, key string, before, after []byte) {
	if key != tracking.KeyRun {
		was, _ := tracking.DecodeReport(before)
		is, _ := tracking.DecodeReport(after)
		if is.Last != nil && (was.Last == nil || was.Last.Run != is.Last.Run) {
			s.awaitPermission(ctx, "last-word", s.member)
		}
		return
	}
	was, _ := tracking.DecodeRun(before)
	is, _ := tracking.DecodeRun(after)
	for _, t := range is.Turns {
		if old := was.Turn(t.Member); old == nil || old.State != t.State {
			s.awaitPermission(ctx, string(t.State), t.Member)
		}
	}
	for _, t := range was.Turns {
		if is.Turn(t.Member) == nil {
			s.awaitPermission(ctx, "end", t.Member)
		}
	}
}

// A heldCluster pauses before each leadership transfer.
type heldCluster struct {
	*raftcluster.Member // not the interface, which would hide the replica from the upgrade
	holder
}

// TransferLeadership implements cluster.Membership.
func (c *heldCluster) TransferLeadership(ctx context.Context, to cluster.MemberID) error {
	if string(to) != c.member {
		c.awaitPermission(ctx, "transfer", string(to))
	}
	return c.Member.TransferLeadership(ctx, to)
}
