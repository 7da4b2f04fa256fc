package raftcluster

import (
	"context"
	"fmt"
	"io/fs"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/replica"
)

// A Call carries request to Member.Answer of another server, and brings back the reply.
// It is the host's own transport. Only members may be able to use it, because it can
// write the record.
//
// Any error means "no answer": the request may or may not have been carried out, and is
// repeated if that does no harm. A Call must be safe for concurrent use, and return
// promptly once ctx is done. A request and a reply have up to tracking.MaxValue bytes and
// a little more.
type Call func(ctx context.Context, to raft.Server, request []byte) ([]byte, error)

// A Logger takes a message and alternating keys and values. Both hclog.Logger
// and *slog.Logger are Loggers.
type Logger interface {
	Debug(msg string, args ...any)
	Warn(msg string, args ...any)
}

// A Config says how a Member is made. Raft, Local and Applied are required.
type Config struct {
	Raft  *raft.Raft    // the host's; New does not start or stop it
	Local raft.ServerID // as in the raft.Config

	// Applied returns the index of the last log entry that the host's own state machine
	// has applied. Count only what its Apply is given (raft.LogCommand), in the same way
	// on all members. Set the index at the end of Apply, and keep it in the snapshot, so
	// that Restore brings it back. Do not use raft's AppliedIndex: it also counts entries
	// that are still in the queue of the state machine. Applied must be quick, and safe
	// for concurrent use.
	Applied func() uint64

	// Call is required in a cluster of more than one.
	Call Call

	// URL returns the base URL of a member's upgrade API, "" if it is not
	// known. If URL is nil no member has one.
	URL func(raft.Server) string

	// Probe returns m with Healthy as it is now; what else it changes is
	// ignored. It is asked about all members but the local one at once, and has
	// a second: an error or no answer by then means that m is not healthy. An
	// answer is used for half a second. It must be safe for concurrent use.
	//
	// If Probe is nil a member is healthy that answers a Call.
	Probe func(ctx context.Context, m cluster.Member) (cluster.Member, error)

	Logger Logger // nothing is logged if nil

	// Replica is set by Join and by package raftnode, which see the calls of the state machine. Leave it nil.
	Replica *replica.Observer

	// appliedThrough reports whether the state machine has everything up to index, also where
	// Applied names a lower one. Nil if nobody knows more than that.
	appliedThrough func(index uint64) bool

	exposure *exposure // of the port on which Calls arrive; nil if that is the host's own
}

// A Member is the cluster.Membership of one server of a raft cluster. It has goroutines
// only while it is asked, and needs no closing. All methods are safe for concurrent use.
type Member struct {
	c          Config
	leadership leadership
	configs    configurations
	health     health
	barrier    barrier
	store      atomic.Pointer[Store]
}

// New returns the Member of c.Local. The error wraps fs.ErrInvalid if a field
// of c is missing.
func New(c Config) (*Member, error) {
	for field, missing := range map[string]bool{"Raft": c.Raft == nil, "Local": c.Local == "", "Applied": c.Applied == nil} {
		if missing {
			return nil, fmt.Errorf("raftcluster: Config.%s is required: %w", field, fs.ErrInvalid)
		}
	}
	if c.Logger == nil {
		c.Logger = nopLogger{}
	}
	m := &Member{c: c}
	m.leadership.observe(c.Raft, c.Local)
	m.servers() // what it sees first is in doubt; the sooner it has seen it the better
	return m, nil
}

type nopLogger struct{}

func (nopLogger) Debug(string, ...any) {}
func (nopLogger) Warn(string, ...any)  {}

// Self implements cluster.Membership.
func (m *Member) Self() cluster.MemberID { return cluster.MemberID(m.c.Local) }

// Members implements cluster.Membership. The members are those of raft's latest
// configuration.
//
// While that is not known to be committed, the members of the one before are listed as
// well, and every member that is not the same in both counts as not healthy: nobody
// should be stopped then. This is also so for a new Member, and for one that has lost its
// leader, until a leader has confirmed a configuration.
//
// The local member is healthy unless its raft is shut down. Before the cluster is
// bootstrapped there are no members, and Members returns an error.
func (m *Member) Members(ctx context.Context) ([]cluster.Member, error) {
	if ctx.Err() != nil {
		return nil, fmt.Errorf("raftcluster: members: %w", context.Cause(ctx))
	}
	servers := m.servers()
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
			member.OpenPort, member.Replicated = m.c.exposure.openPort(), true
		}
		members = append(members, member)
	}
	return members, nil
}

// member returns what the configuration says about s.
func (m *Member) member(s raft.Server) cluster.Member {
	member := cluster.Member{ID: cluster.MemberID(s.ID), Voter: s.Suffrage == raft.Voter}
	if m.c.URL != nil {
		member.Addr = m.c.URL(s)
	}
	return member
}

// leader returns the one leader that is known, "" if none is. A member that is
// about to step down is named as leader by its raft a little longer than it is
// one.
func (m *Member) leader() raft.ServerID {
	_, leader := m.c.Raft.LeaderWithID()
	if leader == m.c.Local && !m.leads() {
		return ""
	}
	return leader
}

func (m *Member) leads() bool { return m.c.Raft.State() == raft.Leader }
