package raftcluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster"
)

const (
	probeTimeout = time.Second            // how long a member has to answer
	probeMaxAge  = 500 * time.Millisecond // how long an answer is used for others who ask
)

// health is who answered lately.
type health struct {
	mu      sync.Mutex
	answers map[raft.ServerID]*probeResult
}

// An probeResult is that of one member, or that it did not answer.
type probeResult struct {
	from    raft.Server
	done    chan struct{} // closed once the rest is there
	healthy bool
	at      time.Time
}

// healthy returns which of servers are well now: those that are sure to belong
// to the cluster, and have answered. Answers that are older than atMost are not
// used, and if there is one, all are asked anew, at once, so that nobody's is
// much older than another's. Whoever asks meanwhile gets the same answers.
func (m *Member) healthy(ctx context.Context, servers []listedServer, maxAge time.Duration) ([]bool, error) {
	needsProbe := func(s listedServer) bool { return m.needsProbe(s) && !cluster.Ignored(ctx, cluster.MemberID(s.ID)) }
	answers := make([]*probeResult, len(servers))
	m.health.mu.Lock()
	kept := map[raft.ServerID]*probeResult{}
	for _, s := range servers {
		if needsProbe(s) && !m.health.answers[s.ID].recent(s.Server, maxAge) {
			maxAge = 0
		}
	}
	for i, s := range servers {
		if !needsProbe(s) {
			continue
		}
		a := m.health.answers[s.ID]
		if !a.recent(s.Server, maxAge) {
			a = &probeResult{from: s.Server, done: make(chan struct{})}
			go m.runProbe(a)
		}
		answers[i], kept[s.ID] = a, a
	}
	m.health.answers = kept
	m.health.mu.Unlock()

	healthy := make([]bool, len(servers))
	for i, a := range answers {
		if a == nil {
			healthy[i] = servers[i].ID == m.c.Local && servers[i].confirmed && m.c.Raft.State() != raft.Shutdown
			continue
		}
		select {
		case <-a.done:
			healthy[i] = a.healthy
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return healthy, nil
}

func (m *Member) needsProbe(s listedServer) bool { return s.ID != m.c.Local && s.confirmed }

// recent says whether a is one of s, and is still to come, or came no longer
// ago than atMost.
func (a *probeResult) recent(s raft.Server, maxAge time.Duration) bool {
	if a == nil || a.from != s {
		return false
	}
	select {
	case <-a.done:
		return time.Since(a.at) < maxAge
	default:
		return true
	}
}

// runProbe fills in a. It outlives whoever wanted to know: others wait for it too.
func (m *Member) runProbe(a *probeResult) {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	healthy := make(chan bool, 1)
	go func() { healthy <- m.probe(ctx, a.from) == nil }()
	select {
	case a.healthy = <-healthy:
	case <-ctx.Done(): // and the probe may be deaf to that
	}
	a.at = time.Now()
	close(a.done)
}

var errUnhealthy = errors.New("reports that it is unhealthy")

// probe returns nil if s is well.
func (m *Member) probe(ctx context.Context, s raft.Server) error {
	if m.c.Probe == nil {
		return m.ping(ctx, s)
	}
	member, err := m.c.Probe(ctx, m.member(s))
	if err == nil && !member.Healthy {
		return errUnhealthy
	}
	return err
}
