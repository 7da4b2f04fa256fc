// Command raftapp is a test server: a key-value store on hashicorp/raft with the habits of real raft servers, and with
// flaws that only version 1.1.0 has. The environment variable RAFTAPP_SWITCHES selects both; see switches.go. The
// server communicates with the test through its internal port, and through files in its directory:
//
//	armed    names the first leader; until it exists, an election has no side effects
//	events   gets a line for each start, won election, election after a timeout and deliberate crash
package main

import (
	"context"
	"errors"
	"flag"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

var version = oldVersion

func main() {
	self := httpserver.New(httpserver.Config{
		Product: "raftapp",
		Version: version,
		Keys:    []string{"release.pub"},
		Health:  "/healthz",
	})
	s := &server{self: self, members: map[raft.ServerID]addresses{}}

	id := flag.String("id", "", "ID of this member")
	addr := flag.String("http", "", "address for clients")
	flag.Func("member", "ID,RAFT-ADDRESS,INTERNAL-ADDRESS of a member; repeatable", s.addMember)
	flag.DurationVar(&self.Upgrade.MinHealthy, "min-healthy", 2*time.Second, "length of a trial")
	flag.DurationVar(&self.Upgrade.ConfirmTimeout, "confirm-timeout", 0, "limit of a trial; 0 is the library's default")
	flag.DurationVar(&self.SyncTimeout, "sync-timeout", 0,
		"how long clients wait at the start; 0 is the library's default")
	flag.DurationVar(&self.HealthDelay, "health-delay", -1, "how long the health route fails before a restart")
	flag.Parse()

	self.Admin = func(*http.Request) error { return nil } // the test reads the status over loopback
	applySwitches(&self.Upgrade)
	check(self.Boot())
	note(started)

	s.id = raft.ServerID(*id)
	s.open()
	self.Upgrade.Ready = s.ready
	if releaseHas(gatedKind) {
		self.Upgrade.Committed = s.committed
	}

	internal := must(net.Listen("tcp", s.members[s.id].internal))
	go func() { check(http.Serve(internal, s.internalRoutes())) }()
	go s.followElections()
	check(self.ListenAndServe(&http.Server{Addr: *addr, Handler: s.clientRoutes()}))
}

// addMember parses one -member flag.
func (s *server) addMember(value string) error {
	id, rest, _ := strings.Cut(value, ",")
	raftAddr, internalAddr, _ := strings.Cut(rest, ",")
	s.members[raft.ServerID(id)] = addresses{raft: raft.ServerAddress(raftAddr), internal: internalAddr}
	return nil
}

// applySwitches changes the library's settings as the switches require.
func applySwitches(config *upgrade.Config) {
	if has(supervised) {
		config.Watch = upgrade.WatchNever
	}
	if has(slowRestore) || has(slowReplay) {
		config.ConfirmTimeout = shortConfirm
	}
	if has(slowMachine) {
		config.ProbeTimeout = 2 * time.Minute
		config.RestartLease = 2 * time.Minute
	}
}

// raftConfig returns the settings of raft for the member id.
func raftConfig(id raft.ServerID) *raft.Config {
	config := raft.DefaultConfig()
	config.LocalID = id
	config.LogLevel = "error"
	config.NoSnapshotRestoreOnStart = has(onDisk)

	if !has(defaultTimeouts) {
		config.HeartbeatTimeout = 2 * time.Second
		config.ElectionTimeout = 2 * time.Second
		config.LeaderLeaseTimeout = 2 * time.Second
	}
	if has(slowMachine) {
		config.HeartbeatTimeout = 6 * time.Second
		config.ElectionTimeout = 6 * time.Second
		config.LeaderLeaseTimeout = 6 * time.Second
		config.CommitTimeout = 500 * time.Millisecond // an idle leader sends to each follower this often
	}
	if has(snapshots) {
		config.SnapshotInterval = 2 * time.Second
		config.SnapshotThreshold = 8
	}
	return config
}

// open starts raft, and connects it to the library.
func (s *server) open() {
	config := raftConfig(s.id)
	toRaft, toMembers, err := raftcluster.ListenTCP(string(s.members[s.id].raft), nil)
	check(err)
	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:          toRaft,
		MaxPool:         3,
		Timeout:         2 * time.Second,
		MaxRPCsInFlight: 1,
	})

	logs := must(raftboltdb.New(raftboltdb.Options{Path: "raft.db", NoSync: true}))
	snapshotStore := must(raft.NewFileSnapshotStore(".", 2, os.Stderr))
	bootstrapped := must(raft.HasExistingState(logs, logs, snapshotStore))
	if !bootstrapped {
		var initial raft.Configuration
		for _, id := range memberIDs {
			initial.Servers = append(initial.Servers, raft.Server{ID: id, Address: s.members[id].raft})
		}
		check(raft.BootstrapCluster(config, logs, logs, snapshotStore, transport, initial))
	}

	s.store = openStore(must(logs.LastIndex()))
	fsm := s.store.wrap()
	s.raft = must(raft.NewRaft(config, fsm, logs, logs, snapshotStore, transport))
	const blocking = false
	s.raft.RegisterObserver(raft.NewObserver(nil, blocking, noteTimeout))

	node := must(raftcluster.Join(raftcluster.JoinConfig{
		Raft:     s.raft,
		Local:    s.id,
		FSM:      fsm,
		Logs:     logs,
		Members:  toMembers,
		Upgrades: s.self.Peers(),
	}))
	if has(compacts) {
		check(node.Cluster.Sync(context.Background()))
		log.Print("snapshot at the start: ", s.raft.Snapshot().Error())
	}

	s.self.Upgrade.Cluster = node.Cluster
	s.self.Upgrade.Tracking = node.Tracking
	s.self.Upgrade.PeerClient = node.PeerClient
	s.self.Upgrade.Stop = func(context.Context) error {
		var snapshotErr error
		if has(snapshots) {
			snapshotErr = s.raft.Snapshot().Error()
		}
		return errors.Join(snapshotErr, s.raft.Shutdown().Error(), logs.Close())
	}
}

// noteTimeout records a request for this member's vote, unless a leadership transfer has caused it. As the filter of an
// observer, it passes nothing on.
func noteTimeout(o *raft.Observation) bool {
	request, isVote := o.Data.(raft.RequestVoteRequest)
	if isVote && !request.LeadershipTransfer {
		note(timedOut)
	}
	return false
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
