package raftcluster_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
)

// A kv is a typical application state machine, which knows nothing of this package.
type kv struct {
	mu     sync.Mutex
	values map[string]string
}

type change struct{ Key, Value string }

func (s *kv) Apply(l *raft.Log) any {
	var c change
	if err := json.Unmarshal(l.Data, &c); err != nil {
		panic(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.values[c.Key] = c.Value
	return nil
}

func (s *kv) Snapshot() (raft.FSMSnapshot, error) {
	data, err := json.Marshal(s.all())
	return persist(data), err
}

func (s *kv) Restore(r io.ReadCloser) error {
	values := map[string]string{}
	if err := json.NewDecoder(r).Decode(&values); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.values = values
	return nil
}

func (s *kv) all() map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.values)
}

// A joiner is one member of a cluster whose servers use Wrap and Join, over TCP.
type joiner struct {
	f     *joined
	id    raft.ServerID
	addr  string
	conf  *raft.Config
	logs  *raft.InmemStore
	snaps *raft.InmemSnapshotStore
	plain bool // runs an older binary without this package

	refused bool  // Join is to fail
	err     error // of Join

	kv   *kv
	raft *raft.Raft
	node *raftcluster.Node
}

type joined struct {
	t       *testing.T
	servers []*joiner
	join    func(*raftcluster.JoinConfig) // modifies the configuration, if not nil

	listen func(addr string) (toRaft, toMembers raft.StreamLayer, err error) // in place of ListenTCP, if it is not nil
}

func newJoined(t *testing.T, members int) *joined {
	t.Helper()
	f := &joined{t: t}
	f.begin(members)
	return f
}

func (f *joined) begin(members int) {
	t := f.t
	t.Helper()
	var conf raft.Configuration
	for i := range members {
		free := proctest.Listen(t)
		s := &joiner{f: f, id: raft.ServerID(fmt.Sprintf("m%d", i+1)), addr: free.Addr().String(), logs: raft.NewInmemStore(), snaps: raft.NewInmemSnapshotStore()}
		freeport.Release(free)
		s.conf = raft.DefaultConfig()
		s.conf.LocalID = s.id
		// Long, so that a loaded machine causes no election.
		s.conf.HeartbeatTimeout, s.conf.ElectionTimeout, s.conf.LeaderLeaseTimeout = 10*time.Second, 10*time.Second, 10*time.Second
		s.conf.CommitTimeout = 5 * time.Millisecond
		s.conf.LogOutput = io.Discard
		s.conf.TrailingLogs = 1 // a member that missed more gets a snapshot; an InmemStore must not become empty
		f.servers = append(f.servers, s)
		conf.Servers = append(conf.Servers, raft.Server{ID: s.id, Address: raft.ServerAddress(s.addr)})
	}
	_, nowhere := raft.NewInmemTransport("")
	for _, s := range f.servers {
		if err := raft.BootstrapCluster(s.conf, s.logs, s.logs, s.snaps, nowhere, conf); err != nil {
			t.Fatal(err)
		}
		s.start()
	}
	f.elect(f.servers[0])
	t.Cleanup(func() {
		for _, s := range f.servers {
			s.stop()
		}
	})
}

// transportConfig turns pipelining off, as the package documentation says. With it, raft
// 1.7.3 can deadlock in a leader that steps down, and Shutdown never returns.
func transportConfig(stream raft.StreamLayer) *raft.NetworkTransportConfig {
	return &raft.NetworkTransportConfig{Stream: stream, MaxPool: 3, Timeout: 10 * time.Second, MaxRPCsInFlight: 1}
}

// port opens the port of a member.
func (f *joined) port(addr string) (toRaft, toMembers raft.StreamLayer) {
	f.t.Helper()
	listen := f.listen
	if listen == nil {
		listen = func(addr string) (_, _ raft.StreamLayer, _ error) { return raftcluster.ListenTCP(addr, nil) }
	}
	toRaft, toMembers, err := listen(addr)
	if err != nil {
		f.t.Fatal(err)
	}
	return toRaft, toMembers
}

// start starts s with empty memory, as a new process would.
func (s *joiner) start() {
	t := s.f.t
	t.Helper()
	s.kv, s.node = &kv{values: map[string]string{}}, nil
	if s.plain {
		transport, err := raft.NewTCPTransportWithConfig(s.addr, nil, transportConfig(nil))
		if err != nil {
			t.Fatal(err)
		}
		s.raft, err = raft.NewRaft(s.conf, s.kv, s.logs, s.logs, s.snaps, transport)
		if err != nil {
			t.Fatal(err)
		}
		return
	}
	toRaft, toMembers := s.f.port(s.addr)
	var err error
	transport := raft.NewNetworkTransportWithConfig(transportConfig(toRaft))
	fsm := raftcluster.Wrap(s.kv)
	s.raft, err = raft.NewRaft(s.conf, fsm, s.logs, s.logs, s.snaps, transport)
	if err != nil {
		t.Fatal(err)
	}
	c := raftcluster.JoinConfig{Raft: s.raft, Local: s.id, FSM: fsm, Logs: s.logs, Members: toMembers, Upgrades: http.NotFoundHandler()}
	if s.f.join != nil {
		s.f.join(&c)
	}
	s.node, err = raftcluster.Join(c)
	if err != nil && !s.refused {
		t.Fatal(err)
	}
	s.err = err
}

// startBehind starts s once the leader tries to send it a snapshot. Before that, entries that the leader read before
// truncating its log may be in transit, and s would catch up from those.
func (s *joiner) startBehind() {
	t := s.f.t
	t.Helper()
	l, err := net.Listen("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	limit := time.Now().Add(time.Minute)
	l.(*net.TCPListener).SetDeadline(limit)
	const installSnapshot = 2 // the first byte of that request in raft's transport
	for first := []byte{0}; first[0] != installSnapshot; {
		c, err := l.Accept()
		if err != nil {
			t.Fatalf("%s is sent no snapshot: %v", s.id, err)
		}
		c.SetDeadline(limit)
		c.Read(first)
		c.Close()
	}
	l.Close()
	s.start()
}

func (s *joiner) stop() {
	if s.raft == nil {
		return // it did not start
	}
	if err := s.raft.Shutdown().Error(); err != nil {
		s.f.t.Error(err)
	}
}

func (s *joiner) restart() {
	s.f.t.Helper()
	s.stop()
	s.start()
}

// elect has s stand for election now, as if a leader had asked it to, until it leads.
func (f *joined) elect(s *joiner) {
	f.t.Helper()
	stream, _ := f.port(net.JoinHostPort(hostOf(s.addr), "0"))
	transport := raft.NewNetworkTransport(stream, 1, 10*time.Second, io.Discard)
	defer transport.Close()
	request := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	asked := time.Time{}
	until(f.t, string(s.id)+" leads, and all know", func() bool {
		if s.raft.State() != raft.Leader && time.Since(asked) > 5*time.Second {
			asked = time.Now() // an election may be lost on a loaded machine
			if err := transport.TimeoutNow(s.id, raft.ServerAddress(s.addr), request, &raft.TimeoutNowResponse{}); err != nil {
				f.t.Log(err)
			}
		}
		for _, o := range f.servers {
			if _, leader := o.raft.LeaderWithID(); leader != s.id && o.raft.State() != raft.Shutdown {
				return false
			}
		}
		return s.raft.State() == raft.Leader
	})
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// set writes through s, which leads.
func (s *joiner) set(key, value string) {
	s.f.t.Helper()
	if err := s.raft.Apply(entryOf(key, value), 0).Error(); err != nil {
		s.f.t.Fatal(err)
	}
}

func entryOf(key, value string) []byte {
	data, _ := json.Marshal(change{key, value})
	return data
}

func (s *joiner) snapshot() {
	s.f.t.Helper()
	if err := s.raft.Snapshot().Error(); err != nil {
		s.f.t.Fatal(err)
	}
}

// last returns what is in the last snapshot of s, and up to which entry it goes.
func (s *joiner) last() ([]byte, uint64) {
	s.f.t.Helper()
	all, err := s.snaps.List()
	if err != nil || len(all) == 0 {
		s.f.t.Fatalf("%d snapshots, %v", len(all), err)
	}
	meta, r, err := s.snaps.Open(all[0].ID)
	if err != nil {
		s.f.t.Fatal(err)
	}
	defer r.Close()
	data, err := io.ReadAll(r)
	if err != nil {
		s.f.t.Fatal(err)
	}
	return bytes.Clone(data), meta.Index
}
