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
	"github.com/leaderlast/leaderlast/internal/runstate"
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
	c.Tracking = &heldStore{Store: record, holder: h}
	c.Cluster = &heldCluster{Member: c.Cluster.(*raftcluster.Member), holder: h}

	drain := c.Drain
	c.Drain = func(ctx context.Context) (func(), error) {
		h.awaitPermission(ctx, "drain", h.member)
		return drain(ctx)
	}

	stop := c.Stop
	c.Stop = func(ctx context.Context) error {
		h.awaitPermission(ctx, "stop", h.member)
		return stop(ctx)
	}

	ready := c.Ready
	c.Ready = func(ctx context.Context) error {
		if h.isRejoining(ctx, record) {
			h.awaitPermission(ctx, "ready", h.member)
		}
		return ready(ctx)
	}

	restart := c.Restart.Restart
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
	interval, err := time.ParseDuration(os.Getenv(snapshotVariable))
	if err != nil {
		return // no test has set it
	}

	for {
		if err := r.Snapshot().Error(); errors.Is(err, raft.ErrRaftShutdown) {
			return
		}
		time.Sleep(interval)
	}
}

// A holder lets a test pause a member before each step of an upgrade.
type holder struct{ socket, member string }

// isRejoining reports whether the record shows this member as restarting or rejoining. Earlier calls of Ready are
// routine health checks.
func (h holder) isRejoining(ctx context.Context, record tracking.Store) bool {
	data, _, err := record.Load(ctx, runstate.KeyRun)
	if err != nil {
		return false
	}
	run, err := runstate.DecodeRun(data)
	if err != nil {
		return false
	}

	turn := run.Turn(h.member)
	if turn == nil {
		return false
	}
	return turn.State == tracking.Restarting || turn.State == tracking.Rejoining
}

// awaitPermission sends the test the next step and the member that it concerns, and waits for permission to continue.
// It returns at once if no test is listening.
func (h holder) awaitPermission(ctx context.Context, step, member string) {
	conn, err := net.Dial("unix", h.socket)
	if err != nil {
		return
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()

	fmt.Fprintf(conn, "%s %s %s\n", h.member, step, member)
	conn.Read(make([]byte, 1)) // also returns when the test ends
}

// A heldStore pauses before each write to the record that changes a turn. The step is named after the turn's new state.
type heldStore struct {
	tracking.Store
	holder
}

// Swap implements tracking.Store.
func (s *heldStore) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	// A write with an old revision will fail, and so changes no turn.
	if before, rev, err := s.Load(ctx, key); err == nil && rev == old {
		if key == runstate.KeyRun {
			s.holdTurns(ctx, before, value)
		} else {
			s.holdReport(ctx, before, value)
		}
	}
	return s.Store.Swap(ctx, key, old, value)
}

// holdTurns compares two values of the run. It waits for the test's permission for each turn that changes its state or
// ends.
func (s *heldStore) holdTurns(ctx context.Context, before, after []byte) {
	oldRun, _ := runstate.DecodeRun(before)
	newRun, _ := runstate.DecodeRun(after)

	for _, turn := range newRun.Turns {
		if old := oldRun.Turn(turn.Member); old == nil || old.State != turn.State {
			s.awaitPermission(ctx, string(turn.State), turn.Member)
		}
	}
	for _, turn := range oldRun.Turns {
		if newRun.Turn(turn.Member) == nil {
			s.awaitPermission(ctx, "end", turn.Member)
		}
	}
}

// holdReport compares two values of a member's report. It waits for the test's permission if the new one is the first
// with the result of a turn.
func (s *heldStore) holdReport(ctx context.Context, before, after []byte) {
	oldReport, _ := runstate.DecodeReport(before)
	newReport, _ := runstate.DecodeReport(after)
	if newReport.Last == nil {
		return
	}
	if oldReport.Last == nil || oldReport.Last.Run != newReport.Last.Run {
		s.awaitPermission(ctx, "last-word", s.member)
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
