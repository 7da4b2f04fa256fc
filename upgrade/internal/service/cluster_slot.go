package service

import (
	"cmp"
	"context"
	"errors"

	"github.com/leaderlast/leaderlast/internal/backend"
)

// A ClusterSlot connects a server to a cluster backend that wires itself. The zero value has no backend.
type ClusterSlot struct {
	slot *backend.Slot
	stop func(context.Context) error // stops the backend; nil if the server has its own list of stop functions
}

// Open returns the Slot that a backend fills. If onStop is nil, the backend is stopped as part of Upgrade.Stop.
func (cs *ClusterSlot) Open(s *Service, onStop func(func(context.Context) error)) (*backend.Slot, error) {
	if cs.slot != nil && cs.slot.Cluster != nil {
		return nil, errors.New("the server already has a cluster backend: give it to only one raft transport")
	}

	if onStop == nil {
		onStop = func(stop func(context.Context) error) { cs.stop = stop }
	}
	cs.slot = &backend.Slot{Peers: s.Peers(), OnStop: onStop}
	return cs.slot, nil
}

// Attach adds the backend, if there is one, to c and app. It keeps what the application has set in c.Upgrade.
func (cs *ClusterSlot) Attach(c *Config, app *App) error {
	if cs.slot == nil {
		return nil
	}

	// Without this error, each member would upgrade as a standalone server, regardless of the quorum.
	if cs.slot.Cluster == nil {
		return c.errorf("raft has not been started through its raftcluster.Transport: " +
			"call the transport's NewRaft instead of raft.NewRaft, before the server starts to serve")
	}

	c.Upgrade.Cluster = cmp.Or(c.Upgrade.Cluster, cs.slot.Cluster)
	c.Upgrade.Tracking = cmp.Or(c.Upgrade.Tracking, cs.slot.Tracking)
	c.Upgrade.PeerClient = cmp.Or(c.Upgrade.PeerClient, cs.slot.PeerClient)
	if cs.stop != nil {
		// The backend's state machine may use the stores that the application's hook closes.
		c.Upgrade.Stop = stopInOrder(cs.stop, c.Upgrade.Stop)
	}
	c.Started.UseCertificates(cs.slot.Certificates)
	if cs.slot.Reread != nil {
		app.Rereads = append(app.Rereads, cs.slot.Reread)
	}
	return nil
}

// stopInOrder returns a Stop hook that calls first, and then second. Either may be nil.
func stopInOrder(first, second func(context.Context) error) func(context.Context) error {
	if first == nil {
		return second
	}
	if second == nil {
		return first
	}
	return func(ctx context.Context) error {
		firstErr := first(ctx)
		return errors.Join(firstErr, second(ctx))
	}
}
