package raftnode_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
)

// A site is a cluster whose members run in this process.
type site struct {
	t       *testing.T
	ca      *democerts.Authority
	members []*member
	servers []raft.Server
}

// A member is one server of a site. It outlives restarts of its Node.
type member struct {
	*raftnode.Node
	site     *site
	id       raft.ServerID
	dir      string
	listener net.Listener
	fsm      *counts
	log      *lines
	change   func(*raftnode.Config)
}

// newSite starts members of these names, and waits until they have a leader.
func newSite(t *testing.T, change func(*raftnode.Config), ids ...raft.ServerID) *site {
	t.Helper()
	s := prepare(t, change, ids...)
	for _, m := range s.members {
		m.start()
	}
	s.elect()
	s.leader()
	return s
}

// elect makes the first member start an election now, as if a leader had asked it to. That saves most of a second.
func (s *site) elect() {
	s.t.Helper()
	m := s.members[0]
	trans := s.speaker(s.members[len(s.members)-1].id, m)
	defer trans.Close()
	request := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	if err := trans.TimeoutNow(m.id, raft.ServerAddress(m.listener.Addr().String()), request, &raft.TimeoutNowResponse{}); err != nil {
		s.t.Fatal(err)
	}
}

// speaker returns a raft transport to the member to, on which the test poses as the member as.
func (s *site) speaker(as raft.ServerID, to *member) *raft.NetworkTransport {
	s.t.Helper()
	certs, err := s.ca.TLS(as)
	if err != nil {
		s.t.Fatal(err)
	}
	certs.InsecureSkipVerify, certs.NextProtos = true, []string{"leaderlast-raft/1"}
	c, err := tls.Dial("tcp", to.listener.Addr().String(), certs)
	if err != nil {
		s.t.Fatal(err)
	}
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: &one{proctest.Listen(s.t), c}, MaxPool: 1, Timeout: 10 * time.Second})
}

// one is a raft.StreamLayer of one connection.
type one struct {
	net.Listener
	conn net.Conn
}

func (o *one) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	if o.conn == nil {
		return nil, errors.New("the one connection was cut")
	}
	c := o.conn
	o.conn = nil
	return c, nil
}

// prepare creates the members without starting them. It marks the test as parallel, since it mostly waits.
func prepare(t *testing.T, change func(*raftnode.Config), ids ...raft.ServerID) *site {
	t.Helper()
	t.Parallel()
	ca, err := democerts.New()
	if err != nil {
		t.Fatal(err)
	}
	s := &site{t: t, ca: ca}
	for _, id := range ids {
		m := s.add(id, change)
		s.servers = append(s.servers, raft.Server{ID: id, Address: raft.ServerAddress(m.listener.Addr().String())})
	}
	return s
}

func (s *site) add(id raft.ServerID, change func(*raftnode.Config)) *member {
	s.t.Helper()
	l := proctest.Listen(s.t)
	m := &member{site: s, id: id, dir: s.t.TempDir(), listener: l, log: &lines{}, change: change}
	s.members = append(s.members, m)
	s.t.Cleanup(func() {
		m.stop()
		l.Close()
		if s.t.Failed() {
			s.t.Logf("log of %s:\n%s", id, m.log)
		}
	})
	return m
}

func (m *member) config() raftnode.Config {
	m.site.t.Helper()
	certs, err := m.site.ca.TLS(m.id)
	if err != nil {
		m.site.t.Fatal(err)
	}
	m.fsm = &counts{}
	c := raftnode.Config{
		ID: string(m.id), Dir: m.dir, Listener: m.listener, TLS: certs, FSM: m.fsm, Bootstrap: m.site.servers, Raft: fastConfig(),
		Logger: hclog.New(&hclog.LoggerOptions{Name: string(m.id), Output: m.log, Level: hclog.Debug}),
	}
	if m.change != nil {
		m.change(&c)
	}
	return c
}

// fastConfig returns raft's defaults with slightly shorter timeouts. Much shorter ones cause spurious elections on a
// loaded machine.
func fastConfig() *raft.Config {
	conf := raft.DefaultConfig()
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = 600*time.Millisecond, 600*time.Millisecond, 400*time.Millisecond
	conf.CommitTimeout = 5 * time.Millisecond
	return conf
}

func (m *member) start() {
	m.site.t.Helper()
	n, err := raftnode.Open(testContext(m.site.t), m.config())
	if err != nil {
		m.site.t.Fatal(err)
	}
	m.Node = n
}

func (m *member) stop() {
	m.site.t.Helper()
	if m.Node == nil {
		return
	}
	if err := m.Close(testContext(m.site.t)); err != nil {
		m.site.t.Errorf("close %s: %v", m.id, err)
	}
	m.Node = nil
}

// leader waits until one member leads and all that run know it.
func (s *site) leader() *member {
	s.t.Helper()
	var leader *member
	await(s.t, "a leader that all know", func() bool {
		leader = nil
		named := map[raft.ServerID]bool{}
		for _, m := range s.members {
			if m.Node == nil {
				continue
			}
			_, id := m.Raft().LeaderWithID()
			named[id] = true
			if m.Raft().State() == raft.Leader {
				leader = m
			}
		}
		return leader != nil && len(named) == 1 && named[leader.id]
	})
	return leader
}

// others returns the members that do not lead.
func (s *site) others() []*member {
	leader := s.leader()
	var others []*member
	for _, m := range s.members {
		if m != leader && m.Node != nil {
			others = append(others, m)
		}
	}
	return others
}

// transfer moves leadership to one of the followers. A newly elected leader must first learn which are healthy.
func (s *site) transfer(i int) {
	s.t.Helper()
	var err error
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		leader, to := s.leader(), s.others()[i%2]
		if err = leader.Membership().TransferLeadership(testContext(s.t), to.Membership().Self()); err == nil && s.leader() != leader {
			return
		}
	}
	s.t.Fatalf("leadership was not handed over in a minute: %v", err)
}

// awaitApplied waits until every member that runs has seen each command exactly once.
func (s *site) awaitApplied(commands []string) {
	s.t.Helper()
	for _, m := range s.members {
		if m.Node == nil {
			continue
		}
		if err := m.Barrier(testContext(s.t)); err != nil {
			s.t.Errorf("%s: %v", m.id, err)
			continue
		}
		for _, command := range commands {
			if n := m.fsm.count(command); n != 1 {
				s.t.Errorf("%s has applied %q %d times, want once", m.id, command, n)
			}
		}
	}
}

// testContext returns a context with ample time for any step of a test.
func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func await(t *testing.T, what string, f func() bool) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); !f(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("no %s after 30 s", what)
		}
	}
}

// leakedGoroutines waits until there are no more goroutines than before. On timeout it returns their stacks.
func leakedGoroutines(before int) string {
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		left := goroutines()
		if len(left) <= before {
			return ""
		}
		if time.Now().After(end) {
			return strings.Join(left, "\n\n")
		}
	}
}

// goroutines returns all stacks except those that wait for a raft future. After shutdown, raft never answers for
// entries that it had passed to a hanging state machine.
func goroutines() []string {
	stacks := make([]byte, 1<<20)
	all := strings.Split(string(stacks[:runtime.Stack(stacks, true)]), "\n\n")
	return slices.DeleteFunc(all, func(stack string) bool { return strings.Contains(stack, "raft.(*deferError).Error(") })
}

// lines collects log output.
type lines struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if os.Getenv("RAFTNODE_LOG") != "" {
		os.Stderr.Write(p)
	}
	return l.b.Write(p)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.ReplaceAll(l.b.String(), `\"`, `"`)
}
