package raftcluster_test

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
)

// A durableStore stands in for a log and stable store on disk.
type durableStore struct{ *raft.InmemStore }

// durableSnapshots stands in for a snapshot store on disk.
type durableSnapshots struct{ raft.SnapshotStore }

// newRaftOn starts the member m1 on the given stores, and returns it with its check before a restart.
func newRaftOn(t *testing.T, logs raft.LogStore, stable raft.StableStore,
	snapshots raft.SnapshotStore) (*raft.Raft, func() error) {
	t.Helper()
	config := raft.DefaultConfig()
	config.LocalID = "m1"
	config.LogOutput = io.Discard
	server := new(slotServer)

	transport := newTransport(t, raftcluster.TransportConfig{Server: server})
	r, err := transport.NewRaft(config, &kv{}, logs, stable, snapshots)
	noError(t, err)
	t.Cleanup(func() { r.Shutdown().Error() })
	if server.slot.Reread == nil {
		return r, func() error { return nil }
	}
	return r, server.slot.Reread
}

func TestStoresInMemoryRefuseRestarts(t *testing.T) {
	disk := func() durableStore { return durableStore{raft.NewInmemStore()} }
	files := durableSnapshots{raft.NewInmemSnapshotStore()}

	for name, tc := range map[string]struct {
		logs      raft.LogStore
		stable    raft.StableStore
		snapshots raft.SnapshotStore
		wantErr   string
	}{
		"all on disk":  {logs: disk(), stable: disk(), snapshots: files},
		"log":          {logs: raft.NewInmemStore(), stable: disk(), snapshots: files, wantErr: "log store"},
		"stable store": {logs: disk(), stable: raft.NewInmemStore(), snapshots: files, wantErr: "stable store"},
		"snapshots": {logs: disk(), stable: disk(), snapshots: raft.NewInmemSnapshotStore(),
			wantErr: "raft.InmemSnapshotStore"},
		"discarded snapshots": {logs: disk(), stable: disk(), snapshots: raft.NewDiscardSnapshotStore(),
			wantErr: "raft.DiscardSnapshotStore"},
	} {
		t.Run(name, func(t *testing.T) {
			_, check := newRaftOn(t, tc.logs, tc.stable, tc.snapshots)
			err := check()
			if tc.wantErr == "" {
				noError(t, err)
			} else if err == nil || !strings.Contains(err.Error(), tc.wantErr) {
				t.Errorf("got %v, want an error with %q", err, tc.wantErr)
			}
		})
	}
}

// A server may call BootstrapCluster at every start, without asking HasExistingState.
func TestBootstrapAfterRestartChangesNothing(t *testing.T) {
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	onlyAt := func(address raft.ServerAddress) raft.Configuration {
		return raft.Configuration{Servers: []raft.Server{{ID: "m1", Address: address}}}
	}
	first, _ := newRaftOn(t, store, store, snapshots)
	noError(t, first.BootstrapCluster(onlyAt("127.0.0.1:7001")).Error())
	noError(t, first.Shutdown().Error())

	second, _ := newRaftOn(t, store, store, snapshots)
	err := second.BootstrapCluster(onlyAt("127.0.0.1:7002")).Error()
	servers := second.GetConfiguration().Configuration().Servers
	if !errors.Is(err, raft.ErrCantBootstrap) || servers[0].Address != "127.0.0.1:7001" {
		t.Errorf("got %v, and the servers %v", err, servers)
	}
}

// A second process of a member fails at the port, before it could wait for the lock of a store.
func TestTransportOfRunningMemberFails(t *testing.T) {
	running := newTransport(t, raftcluster.TransportConfig{})
	_, err := raftcluster.NewTransport(string(running.LocalAddr()), nil, raftcluster.TransportConfig{})
	if !errors.As(err, new(*net.OpError)) {
		t.Errorf("opening the port again: %v", err)
	}
}
