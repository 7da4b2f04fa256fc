package raftcluster

import (
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A listedServer is a server from a raft configuration. It is confirmed if it appears unchanged in every configuration
// that may be in effect.
type listedServer struct {
	raft.Server
	confirmed bool
}

// configurations tracks whether raft's latest configuration is committed. Raft does not expose this: GetConfiguration
// returns the latest one with an Index of 0. However, the entry of a configuration cannot be after the last log index
// at the time when it was seen. Once that index is committed, so is the configuration, unless it has changed again.
//
// A configuration that appears and is committed between two observations goes unnoticed.
type configurations struct {
	mu          sync.Mutex
	committed   []raft.Server
	unconfirmed [][]raft.Server // configurations seen since the committed one, oldest first
	since       time.Time       // when the latest configuration was first seen
	last        uint64          // index that must be committed, or unknown
}

const unknown = math.MaxUint64

// maxUnconfirmed bounds how many configurations are kept while none is confirmed.
// Raft has at most one in its log that is not committed.
const maxUnconfirmed = 8

// storeDelay is a generous bound on the time between a follower storing a configuration and advancing its last log
// index to that entry.
const storeDelay = 10 * time.Millisecond

// servers returns all servers that are or may be in the effective raft configuration, sorted by ID. While a membership
// change is not known to be committed, that includes the servers from before and after it.
func (m *Member) servers() []listedServer {
	c := &m.configs
	c.mu.Lock()
	defer c.mu.Unlock()
	// Read the configuration before the last index, so that the index covers its entry.
	latest := slices.Clone(m.c.Raft.GetConfiguration().Configuration().Servers)
	leads := m.leads()
	last := m.c.Raft.LastIndex()
	byID(latest)
	c.observe(latest, leads, last, m.c.Raft.CommitIndex(), time.Now())
	return c.list(latest)
}

// settledServers is like servers, but looks twice if a follower sees a configuration for the first time. One look
// cannot confirm it, however long ago it was committed, so a member that has joined would count as unhealthy.
func (m *Member) settledServers() []listedServer {
	servers := m.servers()
	if !m.configs.awaitsBound() {
		return servers
	}
	time.Sleep(storeDelay)
	return m.servers()
}

// awaitsBound reports whether the newest configuration is unconfirmed, and was seen too recently to bound its index.
func (c *configurations) awaitsBound() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.unconfirmed) > 0 && c.last == unknown
}

// byID sorts servers by ID, in place.
func byID(servers []raft.Server) {
	slices.SortStableFunc(servers, func(a, b raft.Server) int { return strings.Compare(string(a.ID), string(b.ID)) })
}

// observe records latest, raft's newest configuration, and works out whether it is committed, which raft does not
// expose. lastIndex and commitIndex are those of the local log, and leads means that the local member is the leader.
// The caller holds c.mu.
func (c *configurations) observe(latest []raft.Server, leads bool, lastIndex, commitIndex uint64, now time.Time) {
	if len(c.unconfirmed) == 0 && slices.Equal(latest, c.committed) {
		return // nothing has changed
	}
	c.addUnconfirmed(latest, now)

	// On a follower, lastIndex may lag behind the configuration, so it is trusted only after storeDelay.
	if leads || now.Sub(c.since) >= storeDelay {
		c.boundNewestBy(lastIndex)
	}

	if commitIndex >= c.last { // the log is committed up to the highest index that latest can have
		c.committed = latest
		c.unconfirmed = nil
	}
}

// addUnconfirmed appends latest to the unconfirmed configurations, unless it is already the newest of them. A return to
// the committed configuration is appended too, since the one in between may have been committed. The caller holds c.mu.
func (c *configurations) addUnconfirmed(latest []raft.Server, now time.Time) {
	pending := len(c.unconfirmed)
	if pending > 0 && slices.Equal(latest, c.unconfirmed[pending-1]) {
		return
	}
	forgotten := max(0, pending-maxUnconfirmed+1) // makes room for latest
	c.unconfirmed = append(c.unconfirmed[forgotten:], latest)
	c.since = now
	c.last = unknown // there is no bound for the log index of latest yet
}

// boundNewestBy records that the newest configuration is in the log at or before lastIndex. The lowest such bound is
// kept: lastIndex falls if the log is truncated, and a configuration that survives is at or before the new end. The
// caller holds c.mu.
func (c *configurations) boundNewestBy(lastIndex uint64) {
	c.last = min(lastIndex, c.last)
}

// list returns the servers of every raft configuration that may be in effect, sorted by ID. Those are the committed
// configuration and the unconfirmed ones after it. A server is marked as confirmed if it is the same in all of them.
// latest is raft's newest configuration, already sorted. The caller holds c.mu.
func (c *configurations) list(latest []raft.Server) []listedServer {
	all := make([]listedServer, 0, len(latest))
	if len(c.unconfirmed) == 0 { // latest is committed, so no other configuration can be in effect
		for _, s := range latest {
			all = append(all, listedServer{s, true})
		}
		return all
	}

	// Go from the newest configuration to the oldest, so that each ID is listed with its newest entry.
	possible := append([][]raft.Server{c.committed}, c.unconfirmed...)
	slices.Reverse(possible)
	for _, servers := range possible {
		for _, server := range servers {
			if slices.ContainsFunc(all, func(listed listedServer) bool { return listed.ID == server.ID }) {
				continue
			}
			all = append(all, listedServer{Server: server, confirmed: inAll(possible, server)})
		}
	}
	slices.SortStableFunc(all, func(a, b listedServer) int { return strings.Compare(string(a.ID), string(b.ID)) })
	return all
}

// inAll reports whether server appears unchanged in each of the configurations.
func inAll(configs [][]raft.Server, server raft.Server) bool {
	for _, servers := range configs {
		if !slices.Contains(servers, server) {
			return false
		}
	}
	return true
}
