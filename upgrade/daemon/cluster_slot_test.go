package daemon

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/raftcluster"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
)

// A backend stops in the order of the stop functions: after what was registered later, and before its stores.
func TestBackendIsAStopFunction(t *testing.T) {
	var stopped []string
	stop := func(name string) func(context.Context) error {
		return func(context.Context) error {
			stopped = append(stopped, name)
			return nil
		}
	}

	s := booted(t)
	slot, err := s.ClusterSlot()
	if err != nil {
		t.Fatal(err)
	}
	slot.Cluster = cluster.Single("m1", "")
	slot.Tracking = trackingtest.NewMemory()
	s.OnStop(stop("store"))
	slot.OnStop(stop("backend"))
	s.OnStop(stop("server"))

	ctx, cancel := context.WithCancel(t.Context())
	s.Serving = func() error {
		cancel()
		return nil
	}
	if err := s.Run(ctx); err != nil {
		t.Fatal(err)
	}
	if want := []string{"server", "backend", "store"}; !slices.Equal(stopped, want) {
		t.Errorf("the order was %q, want %q", stopped, want)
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
