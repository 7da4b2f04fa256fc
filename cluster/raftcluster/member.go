package raftcluster

import (
	"context"
	"fmt"
	"io/fs"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/replica"
)

// A Call delivers request to [Member.Answer] on the server to, and returns the reply. The application implements it
// with its own transport. Only members must be able to use that transport, because requests can write the upgrade
// state.
//
// Any error means that there was no answer: the request may or may not have been carried out, and is retried if that is
// harmless. A Call must be safe for concurrent use, and return promptly once ctx is done. Requests and replies can be
// slightly larger than tracking.MaxValue bytes.
type Call func(ctx context.Context, to raft.Server, request []byte) ([]byte, error)

// A Logger takes a message and alternating keys and values. Both hclog.Logger
// and *slog.Logger are Loggers.
type Logger interface {
	// Debug logs a routine event, with alternating keys and values.
	Debug(msg string, args ...any)
	// Warn logs a problem that may need an operator's attention, with alternating keys and values.
	Warn(msg string, args ...any)
}

// A Config configures a [Member] for [New]. Raft, Local and Applied are required.
type Config struct {
	// Raft is the application's raft instance. New neither starts nor stops it.
	Raft *raft.Raft

	// Local is the ID of this server, the same as raft.Config.LocalID.
	Local raft.ServerID

	// Applied returns the index of the last log entry that the application's state machine has applied. It must be
	// fast, and safe for concurrent use.
	//
	// Count only the entries passed to Apply (raft.LogCommand), in the same way on all members. Set the index at the
	// end of Apply, and save and restore it with your snapshots. Do not use raft's AppliedIndex, which includes entries
	// that are only queued.
	Applied func() uint64

	// Call sends a request to another member. It is required if the cluster has more than one.
	Call Call

	// URL returns the base URL of a member's upgrade API, "" if it is not
	// known. If URL is nil no member has one.
	URL func(raft.Server) string

	// Probe checks the health of m, and returns m with Healthy set. Other changes are ignored. If Probe is nil, a
	// member is healthy if it answers a ping through Call.
	//
	// Probe must be safe for concurrent use: it is called at once for all members except the local one. If it fails or
	// takes longer than a second, m is unhealthy. A result is cached for half a second.
	Probe func(ctx context.Context, m cluster.Member) (cluster.Member, error)

	// Logger receives diagnostic messages. If nil, nothing is logged.
	Logger Logger

	// Replica observes the state machine, to detect a release that applies the log wrongly. Leave it nil: only [Join]
	// and package raftnode set it.
	Replica *replica.Observer

	// Certificates are those of this member. Leave it nil: only [Join] and package raftnode set it.
	Certificates *certfile.Source

	// appliedThrough reports whether the state machine has applied everything up to index, even if Applied returns a
	// lower index. It may be nil.
	appliedThrough func(index uint64) bool

	exposure *exposure // whether the port for Calls is unauthenticated; nil if the application serves it
}

// A Member implements [cluster.Membership] for one server of a raft cluster. It runs goroutines only in response to
// calls, and needs no closing. All methods are safe for concurrent use.
type Member struct {
	c          Config
	leadership leadership
	configs    configurations
	health     health
	barrier    barrier
	store      atomic.Pointer[Store]
}

// New returns the [cluster.Membership] of the raft server that c describes. Most applications use [NewTransport]
// instead. The error wraps [fs.ErrInvalid] if a required field is missing.
func New(c Config) (*Member, error) {
	switch {
	case c.Raft == nil:
		return nil, fmt.Errorf("raftcluster: Config.Raft is required: %w", fs.ErrInvalid)
	case c.Local == "":
		return nil, fmt.Errorf("raftcluster: Config.Local is required: %w", fs.ErrInvalid)
	case c.Applied == nil:
		return nil, fmt.Errorf("raftcluster: Config.Applied is required: %w", fs.ErrInvalid)
	}

	if c.Logger == nil {
		c.Logger = nopLogger{}
	}

	// c.Replica watches the state machine for wrong results. It must know which log entries predate this process, and
	// it needs access to snapshots.
	if c.Replica != nil {
		c.Replica.Replays(c.Raft.LastIndex())
		c.Replica.Take = func() error { return c.Raft.Snapshot().Error() }
		c.Replica.HasSnapshot = func() bool { return c.Raft.Stats()["last_snapshot_index"] != "0" }
	}

	m := &Member{c: c}
	m.leadership.observe(c.Raft, c.Local)

	// Listing the servers records raft's configuration. Recording it early lets it be confirmed as committed sooner.
	m.servers()
	return m, nil
}

type nopLogger struct{}

func (nopLogger) Debug(string, ...any) {}
func (nopLogger) Warn(string, ...any)  {}

// Self returns the raft server ID of the local member.
func (m *Member) Self() cluster.MemberID { return cluster.MemberID(m.c.Local) }

// Members returns the servers of raft's latest configuration with their health, sorted by ID.
//
// Until that configuration is known to be committed, the members of the previous one are listed too. Members that
// differ between the two count as unhealthy, so that no member is stopped meanwhile. A newly created Member is in that
// state until a leader has confirmed a configuration. So is a Member that has lost its leader.
//
// The local member is healthy unless its raft is shut down. Before the cluster is bootstrapped there are no members,
// and Members returns an error.
func (m *Member) Members(ctx context.Context) ([]cluster.Member, error) {
	if ctx.Err() != nil {
		return nil, fmt.Errorf("raftcluster: members: %w", context.Cause(ctx))
	}

	servers := m.settledServers()
	if len(servers) == 0 {
		return nil, fmt.Errorf("raftcluster: members: %s has no raft configuration; bootstrap the cluster, or add this member to it", m.c.Local)
	}
	healthy, err := m.healthy(ctx, servers, probeMaxAge)
	if err != nil {
		return nil, fmt.Errorf("raftcluster: members: %w", err)
	}

	leader := m.leader()
	members := make([]cluster.Member, 0, len(servers))
	for i, s := range servers {
		member := m.member(s.Server)
		member.Leader = s.ID == leader
		member.Healthy = healthy[i]
		if s.ID == m.c.Local {
			// Callers read these two fields only from the local member.
			member.OpenPort = m.c.exposure.openPort()
			member.Replicated = true
		}
		members = append(members, member)
	}
	return members, nil
}

// member converts s to a cluster.Member, without setting Leader and Healthy.
func (m *Member) member(s raft.Server) cluster.Member {
	member := cluster.Member{ID: cluster.MemberID(s.ID), Voter: s.Suffrage == raft.Voter}
	if m.c.URL != nil {
		member.Addr = m.c.URL(s)
	}
	return member
}

// leader returns the ID of the current leader, or "" if unknown. It also checks the local state, because raft briefly
// keeps naming a member that has stepped down.
func (m *Member) leader() raft.ServerID {
	_, leader := m.c.Raft.LeaderWithID()
	if leader == m.c.Local && !m.leads() {
		return ""
	}
	return leader
}

func (m *Member) leads() bool { return m.c.Raft.State() == raft.Leader }
