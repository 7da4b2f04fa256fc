//go:build linux

// Command replicas is a test server for a raft cluster with non-voters. It also compiles with the oldest library
// version. It communicates with the test through files in its directory:
//
//	hold       blocks Drain while it exists
//	ill        names a version that fails the Ready hook
//	../swaps   gets a line for each run that this member writes
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

var version = "1.0.0"

func main() {
	self := httpserver.New(httpserver.Config{Product: "replicas", Version: version})
	id := flag.String("id", "", "this member")
	addr := flag.String("http", "", "where the test finds it")
	bind := flag.String("raft", "", "where members find it")
	first := flag.Bool("first", false, "begin a cluster")
	confirm := flag.Duration("confirm", 2*time.Minute, "how long a new binary may take to become healthy")
	flag.Parse()
	must(self.Boot())

	toRaft, toMembers, err := raftcluster.ListenTCP(*bind, nil)
	must(err)
	logs, err := raftboltdb.New(raftboltdb.Options{Path: "raft.db", NoSync: true})
	must(err)

	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(*id)
	config.LogLevel = "warn"
	config.HeartbeatTimeout = 3 * time.Second
	config.ElectionTimeout = 3 * time.Second
	config.LeaderLeaseTimeout = 3 * time.Second

	fsm := raftcluster.Wrap(emptyFSM{})
	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: toRaft, MaxPool: 3, Timeout: 2 * time.Second, MaxRPCsInFlight: 1,
	})
	r, err := raft.NewRaft(config, fsm, logs, logs, raft.NewDiscardSnapshotStore(), transport)
	must(err)
	if *first {
		onlyServer := raft.Server{ID: config.LocalID, Address: raft.ServerAddress(*bind)}
		r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{onlyServer}})
	}
	node, err := raftcluster.Join(raftcluster.JoinConfig{
		Raft: r, Local: config.LocalID, FSM: fsm, Logs: logs, Members: toMembers, Upgrades: self.Peers(),
	})
	must(err)

	up := &self.Upgrade
	up.Cluster = node.Cluster
	up.Tracking = loggingStore{node.Tracking}
	up.PeerClient = node.PeerClient
	up.AllowUnsigned = true
	up.Watch = upgrade.WatchNever
	up.MinHealthy = 300 * time.Millisecond
	up.ConfirmTimeout = *confirm
	up.DrainTimeout = 5 * time.Minute
	up.Stop = func(context.Context) error { return errors.Join(r.Shutdown().Error(), logs.Close()) }
	up.Drain = drain
	up.Ready = ready
	self.SyncTimeout = -1

	must(self.ListenAndServe(&http.Server{Addr: *addr, Handler: control(r)}))
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func drain(ctx context.Context) (func(), error) {
	for _, err := os.Stat("hold"); err == nil && ctx.Err() == nil; _, err = os.Stat("hold") {
		time.Sleep(20 * time.Millisecond)
	}
	return func() {}, ctx.Err()
}

func ready(context.Context) error {
	if unready, _ := os.ReadFile("ill"); string(unready) == version {
		return errors.New("it is ill")
	}
	return nil
}

// control changes the cluster, if this member leads, and answers with the version.
func control(r *raft.Raft) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		id := raft.ServerID(req.FormValue("id"))
		at := raft.ServerAddress(req.FormValue("at"))
		var err error
		switch strings.TrimPrefix(req.URL.Path, "/") {
		case "voter":
			err = r.AddVoter(id, at, 0, 0).Error()
		case "non-voter":
			err = r.AddNonvoter(id, at, 0, 0).Error()
		case "member":
			if !slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return s.ID == id }) {
				err = errors.New("it is not known here yet")
			}
		case "leader":
			if _, leader := r.LeaderWithID(); leader != id {
				err = errors.Join(r.LeadershipTransferToServer(id, at).Error(), errors.New("it does not lead yet"))
			}
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprint(w, version)
	}
}

// loggingStore is a store that appends each successful write of the run to ../swaps.
type loggingStore struct{ tracking.Store }

func (s loggingStore) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	rev, err := s.Store.Swap(ctx, key, old, value)
	if err == nil && key == "run" {
		f, err := os.OpenFile("../swaps", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		must(err)
		defer f.Close()
		fmt.Fprintf(f, "%s\n", value)
	}
	return rev, err
}

// emptyFSM is a state machine without a state.
type emptyFSM struct{}

func (emptyFSM) Apply(*raft.Log) any                 { return nil }
func (emptyFSM) Snapshot() (raft.FSMSnapshot, error) { return emptyFSM{}, nil }
func (emptyFSM) Restore(io.ReadCloser) error         { return nil }
func (emptyFSM) Persist(s raft.SnapshotSink) error   { return s.Close() }
func (emptyFSM) Release()                            {}
