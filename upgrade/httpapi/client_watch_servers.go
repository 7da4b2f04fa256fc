package httpapi

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// servers selects the server that a watch polls. It tries the Client's configured servers first, and then the addresses
// learned from the status: the leader, then the members that are done and will not restart again, then the rest.
type servers struct {
	c       *Client
	current string            // the server being polled
	queue   []string          // the remaining servers of this round
	round   int               // rounds completed in this outage
	at      map[string]string // ID of the member that responded, by server
	member  map[string]string // ID of the expected member, by learned server
	heard   map[string]bool   // servers that have responded
	known   *api.Status       // the latest status
}

// unprovenRetryRounds is the interval, in rounds, at which a learned address that has never responded is tried. It may
// be unreachable from the client's network.
const unprovenRetryRounds = 4

// newServers returns the failover state for one Watch call, which starts by polling the client's preferred server.
func (c *Client) newServers() servers {
	return servers{c: c, current: c.server(), at: map[string]string{}, member: map[string]string{}, heard: map[string]bool{}}
}

// learned reports whether server's address came from a status, rather than from the Client's configuration.
func (s *servers) learned(server string) bool { return !slices.Contains(s.c.servers, server) }

// answered records that the current server has responded with status, which may be nil, and ends the failover.
func (s *servers) answered(status *api.Status) {
	s.queue = nil
	s.round = 0
	s.heard[s.current] = true
	s.c.markLive(s.current)
	if status == nil {
		return
	}
	s.known = status
	if status.ObservedBy != "" {
		s.at[s.current] = status.ObservedBy
	}
}

// checkIdentity returns an error if a response from a learned address comes from an unexpected member or product. The
// address may have been reassigned to another cluster.
func (s *servers) checkIdentity(status, before *api.Status) error {
	if status == nil || !s.learned(s.current) {
		return nil
	}

	want := s.member[s.current]
	otherProduct := before != nil && status.Product != before.Product
	if status.ObservedBy != want || otherProduct {
		return &api.Refusal{Kind: api.Unavailable, Reason: ReasonUnreachable,
			Message: fmt.Sprintf("%s is the address of %s, but %s of %s answers there",
				s.current, want, status.ObservedBy, status.Product),
			Remedy: "Name a member of this cluster (--endpoint)."}
	}
	return nil
}

// lost records that the current server has failed. At the first failure of an outage, it queues all other servers.
func (s *servers) lost(first bool) {
	lost := s.current
	s.c.moveOnFrom(lost)
	if first {
		s.round = 0
		s.queue = slices.DeleteFunc(s.order(), func(server string) bool { return server == lost })
	}
}

// next advances to the next queued server, and reports whether there was one.
func (s *servers) next() bool {
	if len(s.queue) == 0 {
		return false
	}
	s.current = s.queue[0]
	s.queue = s.queue[1:]
	return true
}

// nextRound starts another pass over all servers.
func (s *servers) nextRound() {
	s.round++
	all := s.order()
	s.current = all[0]
	s.queue = all[1:]
}

// order returns the servers to try in this round: the configured ones, followed by member addresses from the status.
// For each such address, it records in s.member which member is expected to respond there.
func (s *servers) order() []string {
	all := s.c.serverOrder()
	if s.known == nil || s.c.onlyServers {
		return all
	}

	for _, m := range s.preferredMembers() {
		server, ok := s.c.memberURL(m.URL)
		if !ok || slices.Contains(all, server) || s.isConfigured(m.ID) {
			continue
		}
		// An address that has never responded may be unreachable from here, so it is tried only every few rounds.
		if !s.heard[server] && s.round%unprovenRetryRounds != 0 {
			continue
		}
		s.member[server] = m.ID
		all = append(all, server)
	}
	return all
}

// preferredMembers returns the members in the last known status, in the order in which to try them. If there are more
// than maxLearned, it returns at most that many, all of them healthy.
func (s *servers) preferredMembers() []api.StatusMember {
	members := slices.Clone(s.known.Members)
	slices.SortStableFunc(members, func(a, b api.StatusMember) int { return preference(&a) - preference(&b) })
	if len(members) <= maxLearned {
		return members
	}
	healthy := slices.DeleteFunc(members, func(m api.StatusMember) bool { return !m.Healthy })
	return healthy[:min(len(healthy), maxLearned)]
}

// isConfigured reports whether member has responded at one of the Client's configured servers. Failover then need not
// also try the address that the member advertises.
func (s *servers) isConfigured(member string) bool {
	return slices.ContainsFunc(s.c.servers, func(server string) bool { return s.at[server] == member })
}

// preference ranks m as a server to poll, lowest first: the leader, members that will not restart again, all others.
func preference(m *api.StatusMember) int {
	switch {
	case m.Role == "leader":
		return 0
	case m.State == string(tracking.Done), m.State == string(tracking.Skipped):
		return 1
	}
	return 2
}

// memberURL returns the API URL for a member's address, and whether it is usable. It rejects plain HTTP if any
// configured server uses HTTPS, so that credentials are not exposed.
func (c *Client) memberURL(addr string) (string, bool) {
	u, err := url.Parse(addr)
	if err != nil || !isServerURL(u) || u.User != nil {
		return "", false
	}

	usesHTTPS := func(server string) bool { return strings.HasPrefix(server, "https:") }
	if u.Scheme == "http" && slices.ContainsFunc(c.servers, usesHTTPS) {
		return "", false
	}
	return strings.TrimRight(addr, "/") + c.prefix, true
}

// restarting reports whether any member in s is about to restart, restarting or rejoining. A watch then reports a lost
// connection as planned.
func restarting(s *api.Status) bool {
	for _, m := range s.Members {
		switch tracking.State(m.State) {
		case tracking.Prepared, tracking.Restarting, tracking.Rejoining:
			return true
		}
	}
	return false
}
