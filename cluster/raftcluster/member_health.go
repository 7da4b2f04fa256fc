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
	probeMaxAge  = 500 * time.Millisecond // how long other callers may reuse a result
)

// health caches the latest health probe of each member.
type health struct {
	mu      sync.Mutex
	answers map[raft.ServerID]*probeResult
}

// A probeResult is the outcome of one health probe, which may still be running.
type probeResult struct {
	from    raft.Server
	done    chan struct{} // closed once healthy and at are set
	healthy bool
	at      time.Time
}

// healthy reports for each of servers whether it answered a health probe. A server that an uncommitted membership
// change affects counts as unhealthy. Results younger than maxAge may be reused.
func (m *Member) healthy(ctx context.Context, servers []listedServer, maxAge time.Duration) ([]bool, error) {
	probes := m.startProbes(ctx, servers, maxAge)

	healthy := make([]bool, len(servers))
	for i, probe := range probes {
		if probe == nil {
			// This server is local, unconfirmed or ignored. Only the local member can be healthy without a probe.
			isLocal := servers[i].ID == m.c.Local
			healthy[i] = isLocal && servers[i].confirmed && m.c.Raft.State() != raft.Shutdown
			continue
		}
		select {
		case <-probe.done:
			healthy[i] = probe.healthy
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}

	// The loop can finish without noticing that ctx is done, for example if no server is probed.
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return healthy, nil
}

// startProbes returns a running or recent health probe for each of servers, or nil for a server that is not probed.
// The probes run concurrently, and concurrent callers share them.
func (m *Member) startProbes(ctx context.Context, servers []listedServer, maxAge time.Duration) []*probeResult {
	m.health.mu.Lock()
	defer m.health.mu.Unlock()

	// If one server needs a new probe, maxAge becomes 0, so that all results have a similar age.
	maxAge = m.reusableProbeAge(ctx, servers, maxAge)

	probes := make([]*probeResult, len(servers))
	cache := map[raft.ServerID]*probeResult{}
	for i, server := range servers {
		if !m.shouldProbe(ctx, server) {
			continue
		}
		probe := m.health.answers[server.ID]
		if !probe.recent(server.Server, maxAge) {
			probe = &probeResult{from: server.Server, done: make(chan struct{})}
			go m.runProbe(probe)
		}
		probes[i] = probe
		cache[server.ID] = probe
	}

	// Replacing the cache drops the servers that are no longer probed.
	m.health.answers = cache
	return probes
}

// shouldProbe reports whether s needs a health probe, and is not a member that ctx asks to ignore.
func (m *Member) shouldProbe(ctx context.Context, s listedServer) bool {
	return m.needsProbe(s) && !cluster.Ignored(ctx, cluster.MemberID(s.ID))
}

// reusableProbeAge returns maxAge if all servers to probe have a cached result of at most that age. Otherwise it
// returns 0, so that only running probes are reused, and all results have a similar age. The caller holds m.health.mu.
func (m *Member) reusableProbeAge(ctx context.Context, servers []listedServer, maxAge time.Duration) time.Duration {
	for _, server := range servers {
		if m.shouldProbe(ctx, server) && !m.health.answers[server.ID].recent(server.Server, maxAge) {
			maxAge = 0
		}
	}
	return maxAge
}

// needsProbe reports whether s must be contacted to learn its health. That is unnecessary for the local member, and for
// one that an uncommitted membership change affects, which counts as unhealthy anyway.
func (m *Member) needsProbe(s listedServer) bool { return s.ID != m.c.Local && s.confirmed }

// recent reports whether a is a probe of s that is still running, or finished less than maxAge ago. a may be nil.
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

// runProbe probes a.from and stores the result in a. It does not use a caller's context, because several callers may
// wait for the result.
func (m *Member) runProbe(a *probeResult) {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	healthy := make(chan bool, 1)
	go func() { healthy <- m.probe(ctx, a.from) == nil }()
	select {
	case a.healthy = <-healthy:
	case <-ctx.Done(): // the probe may ignore its context
	}
	a.at = time.Now()
	close(a.done)
}

var errUnhealthy = errors.New("reports that it is unhealthy")

// probe returns nil if s is healthy according to Config.Probe or, by default, a ping.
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
