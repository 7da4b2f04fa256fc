package raftnode_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/clustertest"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

func TestMembership(t *testing.T) {
	tiertest.Slow(t)
	c := hookedSite(t) // one for all clauses, to save TLS handshakes
	clustertest.TestCluster(t, func(*testing.T) clustertest.Cluster { return c })
}

// hookedSite returns three nodes with all hooks.
func hookedSite(t *testing.T) (c clustertest.Cluster) {
	var p partition
	s := newSite(t, func(c *raftnode.Config) {
		// Long, so that a loaded machine causes no election.
		const timeout = 10 * time.Second
		c.Raft.HeartbeatTimeout, c.Raft.ElectionTimeout, c.Raft.LeaderLeaseTimeout = timeout, timeout, timeout
		c.Listener = trackedListener{c.Listener.(*net.TCPListener), &p}
		c.TLS.CurvePreferences = []tls.CurveID{tls.CurveP256} // cheap under the race detector
		c.TLS.VerifyConnection = func(tls.ConnectionState) error { return p.admit(cluster.MemberID(c.ID)) }
	}, "a", "b", "c")
	members := map[cluster.MemberID]*member{}
	for _, m := range s.members {
		members[cluster.MemberID(m.id)] = m
		c.Members = append(c.Members, m.Membership())
	}
	// On a loaded machine, a handshake can take longer than a health probe may. So connect in advance.
	connect := func(except *member) {
		for _, from := range s.members {
			for i, to := range s.members {
				if from != to && from != except && to != except {
					await(t, "connection", func() bool { return from.Ping(testContext(t), s.servers[i]) == nil })
				}
			}
		}
	}
	connect(nil)
	var mu sync.Mutex // for member.Node
	// lose causes a fault in m, and spares the others the wait for an election.
	lose := func(m *member, fault func()) {
		mu.Lock()
		defer mu.Unlock()
		led := m.Raft().State() == raft.Leader
		fault()
		connect(m)
		if led {
			rest := *s
			rest.members = slices.DeleteFunc(slices.Clone(s.members), func(o *member) bool { return o == m })
			rest.elect()
		}
	}
	c.Stop = func(id cluster.MemberID) func() cluster.Membership {
		m := members[id]
		lose(m, m.stop)
		return func() cluster.Membership {
			mu.Lock()
			defer mu.Unlock()
			m.start()
			connect(nil)
			return m.Membership()
		}
	}
	c.CutOff = func(id cluster.MemberID) func() {
		lose(members[id], func() {
			p.isolate(id)
			// Sync relies on replies in flight arriving within an election timeout, which the forced election would skip.
			time.Sleep(raft.DefaultConfig().ElectionTimeout)
		})
		return func() { p.isolate(""); connect(nil) }
	}
	c.Stall = func(id cluster.MemberID) func() {
		members[id].fsm.mu.Lock()
		return members[id].fsm.mu.Unlock
	}
	c.Write = func(ctx context.Context, via cluster.MemberID) error {
		mu.Lock()
		n := members[via].Node
		mu.Unlock()
		_, err := n.Apply(ctx, []byte("entry"))
		return err
	}
	return c
}

// A partition fails all TLS handshakes of one member.
type partition struct {
	mu       sync.Mutex
	id       cluster.MemberID
	accepted []net.Conn
}

// isolate moves the partition, and forces all members to connect again.
func (p *partition) isolate(id cluster.MemberID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.accepted {
		c.Close()
	}
	p.id, p.accepted = id, nil
}

func (p *partition) admit(id cluster.MemberID) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if id == p.id {
		return errors.New("cut off")
	}
	return nil
}

type trackedListener struct {
	*net.TCPListener
	p *partition
}

func (l trackedListener) Accept() (net.Conn, error) {
	c, err := l.TCPListener.Accept()
	if err == nil {
		l.p.mu.Lock()
		defer l.p.mu.Unlock()
		l.p.accepted = append(l.p.accepted, c)
	}
	return c, err
}
