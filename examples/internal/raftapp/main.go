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
	self := httpserver.New(httpserver.Config{Product: "raftapp", Version: version, Keys: []string{"release.pub"}, Health: "/healthz"})
	s := &server{self: self, members: map[raft.ServerID]addresses{}}
	up := &self.Upgrade
	id := flag.String("id", "", "ID of this member")
	addr := flag.String("http", "", "address for clients")
	flag.Func("member", "ID,RAFT-ADDRESS,INTERNAL-ADDRESS of a member; repeatable", func(value string) error {
		id, rest, _ := strings.Cut(value, ",")
		toRaft, internal, _ := strings.Cut(rest, ",")
		s.members[raft.ServerID(id)] = addresses{raft.ServerAddress(toRaft), internal}
		return nil
	})
	flag.DurationVar(&up.MinHealthy, "min-healthy", 2*time.Second, "length of a trial")
	flag.DurationVar(&up.ConfirmTimeout, "confirm-timeout", 0, "limit of a trial; 0 is the library's default")
	flag.DurationVar(&self.SyncTimeout, "sync-timeout", 0, "how long clients wait at the start; 0 is the library's default")
	flag.DurationVar(&self.HealthDelay, "health-delay", -1, "how long the health route fails before a restart")
	flag.Parse()
	self.Admin = func(*http.Request) error { return nil } // the test reads the status over loopback
	if has(supervised) {
		up.Watch = upgrade.WatchNever
	}
	if has(slowRestore) || has(slowReplay) {
		up.ConfirmTimeout = shortConfirm
	}
	if has(slowMachine) {
		up.ProbeTimeout = 2 * time.Minute
		up.RestartLease = 2 * time.Minute
	}
	check(self.Boot())
	note(started)

	s.id = raft.ServerID(*id)
	s.open()
	up.Ready = s.ready
	if releaseHas(gatedKind) {
		up.Committed = s.committed
	}
	internal := must(net.Listen("tcp", s.members[s.id].internal))
	go func() { check(http.Serve(internal, s.internalRoutes())) }()
	go s.followElections()
	check(self.ListenAndServe(&http.Server{Addr: *addr, Handler: s.clientRoutes()}))
}

// open starts raft, and connects it to the library.
func (s *server) open() {
	config := raft.DefaultConfig()
	config.LocalID, config.LogLevel, config.NoSnapshotRestoreOnStart = s.id, "error", has(onDisk)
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
	toRaft, toMembers, err := raftcluster.ListenTCP(string(s.members[s.id].raft), nil)
	check(err)
	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: toRaft, MaxPool: 3, Timeout: 2 * time.Second, MaxRPCsInFlight: 1,
	})
	logs := must(raftboltdb.New(raftboltdb.Options{Path: "raft.db", NoSync: true}))
	files := must(raft.NewFileSnapshotStore(".", 2, os.Stderr))
	if !must(raft.HasExistingState(logs, logs, files)) {
		var all raft.Configuration
		for _, id := range memberIDs {
			all.Servers = append(all.Servers, raft.Server{ID: id, Address: s.members[id].raft})
		}
		check(raft.BootstrapCluster(config, logs, logs, files, transport, all))
	}
	s.store = openStore(must(logs.LastIndex()))
	fsm := s.store.wrap()
	s.raft = must(raft.NewRaft(config, fsm, logs, logs, files, transport))
	s.raft.RegisterObserver(raft.NewObserver(nil, false, noteTimeout))
	node := must(raftcluster.Join(raftcluster.JoinConfig{
		Raft: s.raft, Local: s.id, FSM: fsm, Logs: logs, Members: toMembers, Upgrades: s.self.Peers(),
	}))
	if has(compacts) {
		check(node.Cluster.Sync(context.Background()))
		log.Print("snapshot at the start: ", s.raft.Snapshot().Error())
	}
	up := &s.self.Upgrade
	up.Cluster = node.Cluster
	up.Tracking = node.Tracking
	up.PeerClient = node.PeerClient
	up.Stop = func(context.Context) (err error) {
		if has(snapshots) {
			err = s.raft.Snapshot().Error()
		}
		return errors.Join(err, s.raft.Shutdown().Error(), logs.Close())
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
