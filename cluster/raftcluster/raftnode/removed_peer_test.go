package raftnode_test

import (
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
)

// A member that was removed gets nothing over a connection that it has kept either.
func TestRemovedAsksPeers(t *testing.T) {
	s := newSite(t, func(c *raftnode.Config) {
		c.Peers = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	}, "a", "b", "c")
	a, c := s.members[0], s.members[2]
	var kept atomic.Bool
	trace := &httptrace.ClientTrace{PutIdleConn: func(err error) { kept.Store(err == nil) }}
	ask := func() int {
		t.Helper()
		ctx := httptrace.WithClientTrace(testContext(t), trace)
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+a.listener.Addr().String(), nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := c.PeerClient().Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		return resp.StatusCode
	}
	// net/http closes a connection whose writing goroutine is delayed for 50 ms after the response.
	await(t, "kept connection", func() bool {
		if code := ask(); code != http.StatusNoContent {
			t.Fatalf("a member: %d", code)
		}
		return kept.Load()
	})
	if err := a.Remove(testContext(t), "c"); err != nil {
		t.Fatal(err)
	}
	await(t, "removal at a", func() bool {
		servers := a.Raft().GetConfiguration().Configuration().Servers
		return !slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == c.id })
	})
	if code := ask(); code != http.StatusForbidden {
		t.Errorf("a removed member: %d", code)
	}
}
