// Package backend connects a cluster backend to an httpserver.Server or a daemon.Server. Neither side may import the
// other: a standalone server must not link raft, and a backend must not link the engine.
package backend

import (
	"context"
	"errors"
	"net/http"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/tracking"
)

// ErrVolatile is wrapped by the error of Slot.Reread if the backend keeps its state only in memory.
var ErrVolatile = errors.New("a restart would erase this member's data and its record of upgrades")

// A Server is a *httpserver.Server or a *daemon.Server.
type Server interface {
	// ClusterSlot boots the server if necessary, and returns the Slot for its cluster backend.
	ClusterSlot() (*Slot, error)
}

// A Slot is the place of a cluster backend in a Server. The backend must fill it before the server starts to serve.
type Slot struct {
	// The server provides these fields.
	Peers  http.Handler                           // serves the upgrade requests of other members
	OnStop func(stop func(context.Context) error) // runs stop before a restart, ahead of the application's Stop hook

	// The backend fills these fields. The first three are defaults for the fields of upgrade.Config.
	Cluster    cluster.Membership
	Tracking   tracking.Store
	PeerClient *http.Client
	Reread     func() error // checks the stores that the backend's next start reads; may be nil

	Certificates *certfile.Source // nil without TLS; also counts if the application wraps Cluster
}
