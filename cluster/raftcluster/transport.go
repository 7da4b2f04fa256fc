package raftcluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/internal/backend"
)

// The defaults of TransportConfig.Network.
const (
	defaultMaxPool = 3
	defaultTimeout = 2 * time.Second // raft accepts no entries for this long if the target of a transfer freezes
)

// A TransportConfig configures a [Transport].
type TransportConfig struct {
	// Server is the *httpserver.Server or *daemon.Server that upgrades this member. If it is nil, as in a test of your
	// store, raft runs without upgrades and a warning is logged.
	Server backend.Server

	// CAFile, CertFile and KeyFile name the PEM or DER files for mutual TLS: the members' CA, this member's
	// certificate, and its private key. Set all three, or none for plain TCP without authentication.
	//
	// Any certificate from the CA is admitted, so use that CA for nothing else. The certificate must allow server and
	// client authentication, and name the host of this member's address in raft's configuration.
	//
	// Renewed files take effect within seconds. Files that are half replaced or invalid are not used, and refuse
	// upgrades, restarts and drains. Only files that cannot be loaded also refuse a rollback.
	CAFile, CertFile, KeyFile string

	// AllowOpenPort lets a new member use plain TCP on an address other than loopback, where anyone who reaches the
	// port can write its data. LEADERLAST_ALLOW_OPEN_PORT=1 in the environment does the same. A member that already has
	// raft state starts without either, and logs a warning.
	AllowOpenPort bool

	// URL is optional, and looks up the address at which remote operators reach a member. See [JoinConfig.URL].
	URL func(ctx context.Context, s raft.Server) (string, error)

	// Network holds raft's optional settings for the transport. MaxPool defaults to 3, and Timeout to two seconds.
	// Calls with many entries or a snapshot get more time, as long as they advance at about 200 kbit/s.
	//
	// Its Logger also receives the messages of this package. Stream must be nil: for your own stream layer, use [Share]
	// and [Join]. MaxRPCsInFlight is always 1, because raft's pipeline can deadlock when the leader steps down.
	Network raft.NetworkTransportConfig
}

// A Transport is a raft transport whose port also carries the upgrade requests between members. Start raft with
// [Transport.NewRaft]. Raft closes the Transport when it shuts down.
type Transport struct {
	*raft.NetworkTransport

	config    TransportConfig
	slot      *backend.Slot // nil without a Server
	certs     *tls.Config   // nil without TLS
	toMembers raft.StreamLayer
	log       Logger
	node      *Node // set by NewRaft
}

// NewTransport opens this member's raft port, in place of raft.NewTCPTransport. bind is the address to listen on, and
// advertise is the address that other members dial, or nil if that is the same.
//
// It calls the Boot method of c.Server if necessary, so call it before you open any store. A second process of this
// member then also fails here, instead of waiting for the lock of a store. The error wraps [fs.ErrInvalid] if only some
// of the TLS files are named. Members with and without TLS cannot communicate.
func NewTransport(bind string, advertise net.Addr, c TransportConfig) (*Transport, error) {
	t := &Transport{config: c}

	// Boot comes first: it counts this start, so that a new binary is rolled back if it fails in the steps below.
	var err error
	if c.Server != nil {
		if t.slot, err = c.Server.ClusterSlot(); err != nil {
			return nil, err
		}
	}

	if c.Network.Stream != nil {
		return nil, fmt.Errorf("raftcluster: TransportConfig.Network.Stream is set: "+
			"for your own stream layer, use Share and Join: %w", fs.ErrInvalid)
	}
	if t.certs, err = loadCertificates(&c); err != nil {
		return nil, err
	}

	network := c.Network
	if t.certs == nil {
		network.Stream, t.toMembers, err = ListenTCP(bind, advertise)
	} else {
		network.Stream, t.toMembers, err = ListenTLS(bind, advertise, t.certs)
	}
	if err != nil {
		return nil, err
	}

	network.MaxPool = cmp.Or(network.MaxPool, defaultMaxPool)
	network.Timeout = cmp.Or(network.Timeout, defaultTimeout)
	network.MaxRPCsInFlight = 1
	t.NetworkTransport = raft.NewNetworkTransportWithConfig(&network)

	t.log = nopLogger{}
	if network.Logger != nil { // raft has filled in its default
		t.log = network.Logger
	}
	return t, nil
}

// NewRaft starts raft on t, in place of raft.NewRaft, and makes the Server of t a member of that cluster. Call it once,
// before the Server starts to serve. It applies [Wrap] to fsm, unless fsm is a result of Wrap or [WrapEntries].
//
// The Server gets defaults for Upgrade.Cluster, Tracking and PeerClient. Before a restart, it shuts raft down and then
// calls your Upgrade.Stop, which may close the stores. Under package daemon, that shutdown is a stop function, as if
// NewRaft had called OnStop.
//
// With one of raft's in-memory stores or a DiscardSnapshotStore, the Server serves, but refuses upgrades, restarts and
// drains, which would erase its data.
//
// If a new member lacks both TLS and [TransportConfig.AllowOpenPort] beyond loopback, NewRaft closes t before it has
// served anything, and the error wraps [fs.ErrInvalid].
func (t *Transport) NewRaft(config *raft.Config, fsm raft.FSM, logs raft.LogStore, stable raft.StableStore,
	snapshots raft.SnapshotStore) (*raft.Raft, error) {
	if t.node != nil {
		return nil, errors.New("raftcluster: NewRaft was called before: each raft needs its own Transport")
	}
	if err := t.admitOpenPort(logs, stable, snapshots); err != nil {
		return nil, errors.Join(err, t.Close())
	}
	if _, isWrapped := fsm.(interface{ layer() *wrapped }); !isWrapped {
		fsm = Wrap(fsm)
	}

	r, err := raft.NewRaft(config, fsm, logs, stable, snapshots, t)
	if err != nil {
		return nil, err
	}

	upgrades := http.NotFoundHandler()
	if t.slot != nil {
		upgrades = t.slot.Peers
	}
	t.node, err = Join(JoinConfig{
		Raft:     r,
		Local:    config.LocalID,
		FSM:      fsm,
		Logs:     logs,
		Members:  t.toMembers,
		Upgrades: upgrades,
		URL:      t.config.URL,
		Logger:   t.log,

		addressProvider: t.config.Network.ServerAddressProvider,
	})
	if err != nil {
		return nil, errors.Join(err, r.Shutdown().Error())
	}

	if t.slot == nil {
		t.log.Warn("raft runs without upgrades, because TransportConfig.Server is nil")
		return r, nil
	}
	t.fillSlot(r, checkDurable(logs, stable, snapshots))
	return r, nil
}

// fillSlot hands the backends of r to the Server. storesErr is the result of checkDurable.
func (t *Transport) fillSlot(r *raft.Raft, storesErr error) {
	t.slot.Cluster = t.node.Cluster
	t.slot.Tracking = t.node.Tracking
	t.slot.PeerClient = t.node.PeerClient
	t.slot.OnStop(func(context.Context) error { return r.Shutdown().Error() })
	t.slot.Reread = func() error { return storesErr }
	t.slot.Certificates = t.node.Cluster.CertificateSource()
}

// Node returns the upgrade backends, for example to call [Member.Sync]. It returns nil before [Transport.NewRaft].
func (t *Transport) Node() *Node { return t.node }
