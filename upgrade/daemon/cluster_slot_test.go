package daemon

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
)

// Raft shuts down in the order of the stop functions: after what was registered later, and before its stores.
func TestRaftIsAStopFunction(t *testing.T) {
	s := booted(t)
	s.SyncTimeout = -1 // this raft has no cluster
	transport, err := raftcluster.NewTransport("127.0.0.1:0", nil, raftcluster.TransportConfig{Server: s})
	if err != nil {
		t.Fatal(err)
	}

	var r *raft.Raft
	var forStore, forServer raft.RaftState
	s.OnStop(func(context.Context) error {
		forStore = r.State()
		return nil
	})

	config := raft.DefaultConfig()
	config.LocalID = "m1"
	config.LogOutput = io.Discard
	logs := raft.NewInmemStore()
	r, err = transport.NewRaft(config, new(raft.MockFSM), logs, logs, raft.NewInmemSnapshotStore())
	if err != nil {
		t.Fatal(err)
	}
	s.OnStop(func(context.Context) error {
		forServer = r.State()
		return nil
	})

	ctx, cancel := context.WithCancel(t.Context())
	s.Serving = func() error {
		cancel()
		return nil
	}
	if err := s.Run(ctx); err != nil {
		t.Fatal(err)
	}
	if forServer == raft.Shutdown || forStore != raft.Shutdown {
		t.Errorf("raft was %v when the server stopped, and %v when the store did", forServer, forStore)
	}
}

// A member must not upgrade as a standalone server because its raft was started in another way.
func TestTransportWithoutItsRaft(t *testing.T) {
	s := booted(t)
	s.Serving = func() error { return errors.New("the server serves") }
	transport, err := raftcluster.NewTransport("127.0.0.1:0", nil, raftcluster.TransportConfig{Server: s})
	if err != nil {
		t.Fatal(err)
	}
	defer transport.Close()

	if err := s.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "instead of raft.NewRaft") {
		t.Errorf("Run returned %v", err)
	}
}
