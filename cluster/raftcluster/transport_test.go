package raftcluster_test

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/internal/backend"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A slotServer stands in for an httpserver.Server.
type slotServer struct {
	slot backend.Slot
	stop func(context.Context) error
}

func (s *slotServer) ClusterSlot() (*backend.Slot, error) {
	s.slot.Peers = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
	s.slot.OnStop = func(stop func(context.Context) error) { s.stop = stop }
	return &s.slot, nil
}

// withFiles returns a configuration with new certificate files from ca.
func withFiles(t *testing.T, ca *democerts.Authority) raftcluster.TransportConfig {
	t.Helper()
	dir := t.TempDir()
	noError(t, ca.Write(dir, "m1"))
	return raftcluster.TransportConfig{
		CAFile:   filepath.Join(dir, democerts.CAFile),
		CertFile: filepath.Join(dir, democerts.CertFile),
		KeyFile:  filepath.Join(dir, democerts.KeyFile),
	}
}

func newAuthority(t *testing.T) *democerts.Authority {
	t.Helper()
	ca, err := democerts.New()
	noError(t, err)
	return ca
}

func newTransport(t *testing.T, c raftcluster.TransportConfig) *raftcluster.Transport {
	t.Helper()
	transport, err := raftcluster.NewTransport("127.0.0.1:0", nil, c)
	noError(t, err)
	t.Cleanup(func() { transport.Close() })
	return transport
}

// startRaft starts the member id of a cluster of servers on transport.
func startRaft(t *testing.T, transport *raftcluster.Transport, id raft.ServerID, fsm raft.FSM,
	servers ...raft.Server) *raft.Raft {
	t.Helper()
	config := raft.DefaultConfig()
	config.LocalID = id
	config.LogOutput = io.Discard
	logs := durableStore{raft.NewInmemStore()}

	r, err := transport.NewRaft(config, fsm, logs, logs, durableSnapshots{raft.NewInmemSnapshotStore()})
	noError(t, err)
	t.Cleanup(func() { r.Shutdown().Error() })
	noError(t, r.BootstrapCluster(raft.Configuration{Servers: servers}).Error())
	return r
}

// Two members elect a leader, which takes a pre-vote, and transfer leadership. Upgrade requests share the port, and
// the stop closes it.
func TestTransportCluster(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	ca := newAuthority(t)
	for name, configure := range map[string]func() raftcluster.TransportConfig{
		"TCP": func() raftcluster.TransportConfig { return raftcluster.TransportConfig{} },
		"TLS": func() raftcluster.TransportConfig { return withFiles(t, ca) },
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()

			var hosts [2]slotServer
			var transports []*raftcluster.Transport
			var servers []raft.Server
			for i, id := range []raft.ServerID{"m1", "m2"} {
				c := configure()
				c.Server = &hosts[i]
				transports = append(transports, newTransport(t, c))
				servers = append(servers, raft.Server{ID: id, Address: transports[i].LocalAddr()})
			}
			first := startRaft(t, transports[0], "m1", &kv{}, servers...)
			second := startRaft(t, transports[1], "m2", raftcluster.Wrap(&kv{}), servers...)

			leader := 0
			select {
			case <-first.LeaderCh():
			case <-second.LeaderCh():
				leader = 1
			case <-ctx.Done():
				t.Fatal("no leader was elected")
			}
			follower := 1 - leader
			successor := hosts[follower].slot.Cluster
			noError(t, successor.Sync(ctx))
			noError(t, hosts[leader].slot.Cluster.TransferLeadership(ctx, successor.Self()))
			noError(t, successor.Sync(ctx))

			address := string(servers[follower].Address)
			res, err := hosts[leader].slot.PeerClient.Get("raft://" + address + "/report")
			noError(t, err)
			res.Body.Close()
			if res.StatusCode != http.StatusTeapot {
				t.Errorf("an upgrade request got %s", res.Status)
			}

			noError(t, hosts[follower].stop(ctx))
			if conn, err := net.Dial("tcp", address); err == nil {
				conn.Close()
				t.Error("the port is open after the stop")
			}
		})
	}
}

func TestTransportHasNoPipeline(t *testing.T) {
	transport := newTransport(t, raftcluster.TransportConfig{Network: raft.NetworkTransportConfig{MaxRPCsInFlight: 8}})
	_, err := transport.AppendEntriesPipeline("m1", transport.LocalAddr())
	if !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
		t.Errorf("opening a pipeline: %v", err)
	}
}

func TestTransportWithTLSRefusesStrangers(t *testing.T) {
	member := newTransport(t, withFiles(t, newAuthority(t)))
	answerVotes(t, member.NetworkTransport, 1)

	for name, c := range map[string]raftcluster.TransportConfig{
		"plain TCP":  {},
		"another CA": withFiles(t, newAuthority(t)),
	} {
		var resp raft.RequestPreVoteResponse
		err := newTransport(t, c).RequestPreVote("m1", member.LocalAddr(), &raft.RequestPreVoteRequest{Term: 2}, &resp)
		if err == nil {
			t.Errorf("a client with %s got the answer %+v", name, resp)
		}
	}
}

func TestTransportRefusesConfig(t *testing.T) {
	files := withFiles(t, newAuthority(t))
	ca, cert, key := files.CAFile, files.CertFile, files.KeyFile
	type config = raftcluster.TransportConfig

	for _, tc := range []struct {
		config config
		want   string
	}{
		{config: config{CAFile: ca}, want: "no certificate file and no key file:"},
		{config: config{CertFile: cert}, want: "no CA file and no key file:"},
		{config: config{KeyFile: key}, want: "no CA file and no certificate file:"},
		{config: config{CertFile: cert, KeyFile: key}, want: "has no CA file:"},
		{config: config{CAFile: ca, KeyFile: key}, want: "has no certificate file:"},
		{config: config{CAFile: ca, CertFile: cert}, want: "has no key file:"},
		{config: config{CAFile: key, CertFile: cert, KeyFile: key}, want: "there is no certificate in " + key},
		{config: config{Network: raft.NetworkTransportConfig{Stream: new(raft.TCPStreamLayer)}}, want: "use Share"},
	} {
		_, err := raftcluster.NewTransport("127.0.0.1:0", nil, tc.config)
		if !errors.Is(err, fs.ErrInvalid) || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("got %v, want an error with %q", err, tc.want)
		}
	}
}

// The tests of an application's store need no Server.
func TestTransportWithoutServer(t *testing.T) {
	transport := newTransport(t, raftcluster.TransportConfig{})
	startRaft(t, transport, "m1", &kv{}, raft.Server{ID: "m1", Address: transport.LocalAddr()})
	if got := transport.Node().Cluster.Self(); got != "m1" {
		t.Errorf("the member is %q", got)
	}
	if _, err := transport.NewRaft(nil, &kv{}, nil, nil, nil); err == nil {
		t.Error("a second raft has started on the same transport")
	}
}

// The first status after a join must not report the new member as unhealthy, also if it comes from an idle follower.
func TestFollowerSeesJoinedMemberAtOnce(t *testing.T) {
	f := newJoined(t, 2)
	leader, follower := f.servers[0], f.servers[1]
	noError(t, follower.node.Cluster.Sync(t.Context()))

	transport := newTransport(t, raftcluster.TransportConfig{})
	config := *leader.conf
	config.LocalID = "m3"
	logs := raft.NewInmemStore()
	joiner, err := transport.NewRaft(&config, &kv{}, logs, logs, raft.NewInmemSnapshotStore())
	noError(t, err)
	defer func() { joiner.Shutdown().Error() }()

	added := leader.raft.AddVoter("m3", transport.LocalAddr(), 0, 0)
	noError(t, added.Error())
	for follower.raft.CommitIndex() < added.Index() {
		time.Sleep(time.Millisecond) // raft signals no commit on a follower
	}

	members, err := follower.node.Cluster.Members(t.Context())
	noError(t, err)
	if len(members) != 3 || !members[2].Healthy {
		t.Errorf("the members are %+v", members)
	}
}
