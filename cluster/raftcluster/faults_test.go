package raftcluster_test

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/clustertest"
	"github.com/leaderlast/leaderlast/cluster/raftcluster"
)

// outlastReplies waits for raft's default election timeout if r, which has just been cut off, is the leader. Sync
// relies on replies in flight arriving within that time, and the forced elections of these tests would skip it.
func outlastReplies(r *raft.Raft) {
	if r.State() == raft.Leader {
		time.Sleep(raft.DefaultConfig().ElectionTimeout)
	}
}

// hookedFleet returns three members made by New, with all hooks.
func hookedFleet(t *testing.T) (c clustertest.Cluster) {
	f := newFleet(t, 3)
	servers := map[cluster.MemberID]*server{}
	for _, s := range f.servers {
		servers[s.member.Self()] = s
		c.Members = append(c.Members, s.member)
	}
	var mu sync.Mutex // for down, and the fields that a restart replaces
	var down *server
	f.setCall(func(ctx context.Context, from, to *server, request []byte) ([]byte, error) {
		mu.Lock()
		member, lost := to.member, from == down || to == down
		mu.Unlock()
		if lost {
			return nil, errLost
		}
		return member.Answer(ctx, request)
	})
	setDown := func(s *server) { mu.Lock(); down = s; mu.Unlock() }
	c.CutOff = func(id cluster.MemberID) func() {
		s := servers[id]
		setDown(s)
		f.cut(s)
		if s.raft.State() == raft.Leader {
			outlastReplies(s.raft)
			f.elect(f.others(s)[0])
		}
		return func() { f.connect(); setDown(nil) }
	}
	c.Stop = func(id cluster.MemberID) func() cluster.Membership {
		s, reconnect := servers[id], c.CutOff(id)
		if err := s.raft.Shutdown().Error(); err != nil {
			t.Error(err)
		}
		return func() cluster.Membership {
			defer reconnect()
			mu.Lock()
			defer mu.Unlock()
			s.start()
			return s.member
		}
	}
	c.Stall = func(id cluster.MemberID) func() {
		servers[id].app.applying.Lock()
		return servers[id].app.applying.Unlock
	}
	c.Write = func(_ context.Context, via cluster.MemberID) error {
		mu.Lock()
		r := servers[via].raft
		mu.Unlock()
		return r.Apply([]byte("entry"), 0).Error()
	}
	return c
}

// hookedJoined returns three members made by Join, with all hooks.
func hookedJoined(t *testing.T) (c clustertest.Cluster) {
	var p partition
	f := &joined{t: t, listen: func(addr string) (_, _ raft.StreamLayer, _ error) {
		toRaft, toMembers, err := raftcluster.ListenTCP(addr, nil)
		return lossyLayer{toRaft, &p}, lossyLayer{toMembers, &p}, err
	}}
	f.begin(3)
	servers := map[cluster.MemberID]*joiner{}
	for _, s := range f.servers {
		servers[cluster.MemberID(s.id)] = s
		c.Members = append(c.Members, s.node.Cluster)
	}
	// lose causes a fault in s, and spares the others the wait for an election.
	lose := func(s *joiner, fault func()) {
		led := s.raft.State() == raft.Leader
		if fault(); led {
			rest := &joined{t: t, servers: slices.DeleteFunc(slices.Clone(f.servers), func(o *joiner) bool { return o == s })}
			rest.elect(slices.MaxFunc(rest.servers, func(a, b *joiner) int {
				return int(a.raft.LastIndex()) - int(b.raft.LastIndex())
			}))
		}
	}
	var mu sync.Mutex // for the fields that a restart replaces
	c.Stop = func(id cluster.MemberID) func() cluster.Membership {
		s := servers[id]
		lose(s, s.stop)
		return func() cluster.Membership {
			mu.Lock()
			defer mu.Unlock()
			s.start()
			return s.node.Cluster
		}
	}
	c.CutOff = func(id cluster.MemberID) func() {
		lose(servers[id], func() {
			p.isolate(servers[id].addr)
			outlastReplies(servers[id].raft)
		})
		return func() { p.isolate("") }
	}
	c.Stall = func(id cluster.MemberID) func() {
		servers[id].kv.mu.Lock()
		return servers[id].kv.mu.Unlock
	}
	c.Write = func(_ context.Context, via cluster.MemberID) error {
		mu.Lock()
		r := servers[via].raft
		mu.Unlock()
		return r.Apply(entryOf("key", "value"), 0).Error()
	}
	return c
}

// A partition silently drops all requests from and to one address.
type partition struct {
	mu      sync.Mutex
	addr    string
	damaged []net.Conn
}

// isolate moves the partition, and closes the connections that have lost data.
func (p *partition) isolate(addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.damaged {
		c.Close()
	}
	p.addr, p.damaged = addr, nil
}

type lossyLayer struct {
	raft.StreamLayer
	p *partition
}

func (l lossyLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	c, err := l.StreamLayer.Dial(to, timeout)
	if err != nil {
		return nil, err
	}
	return lossyConn{c, l.p, l.Addr().String(), string(to)}, nil
}

type lossyConn struct {
	net.Conn
	p        *partition
	from, to string
}

func (c lossyConn) Write(data []byte) (int, error) {
	c.p.mu.Lock()
	if c.p.addr == c.from || c.p.addr == c.to {
		defer c.p.mu.Unlock()
		c.p.damaged = append(c.p.damaged, c.Conn)
		return len(data), nil
	}
	c.p.mu.Unlock()
	return c.Conn.Write(data)
}
