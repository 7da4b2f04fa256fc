package raftnode

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
)

// A Node is a running member of a raft cluster, including its log store, transport and state machine. Create one with
// [Open]. All methods are safe for concurrent use.
type Node struct {
	c     Config
	log   hclog.Logger
	after func(time.Duration) <-chan time.Time // time.After, except in tests

	attemptTimeout time.Duration // attemptTime, except in tests

	fsm       *fsm
	store     *raftboltdb.BoltStore
	logs      raft.LogStore
	transport *transport
	raft      *raft.Raft
	opened    chan struct{} // closed once raft is set

	port   *port
	caller *caller
	peers  *http.Server // nil without Config.Peers
	client *http.Client

	member *raftcluster.Member
	record *raftcluster.Store

	closing atomic.Bool
	closed  chan struct{}
	err     error // result of Close; valid once closed is closed
}

// Open starts a raft node: it opens the store, starts raft, and serves the other members. It does not wait for a
// leader.
//
// Open fails if another process still locks the store after five seconds. If the data in [Config.Dir] are unreadable,
// the error wraps [ErrDamaged] and explains the repair.
func Open(ctx context.Context, c Config) (*Node, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("raftnode: open: %w", err)
	}

	n := &Node{
		c:              c,
		log:            c.Logger,
		after:          time.After,
		attemptTimeout: attemptTime,
		opened:         make(chan struct{}),
		closed:         make(chan struct{}),
	}
	identity, err := newIdentity(raft.ServerID(c.ID), c.TLS, n.authorise)
	if err != nil {
		return nil, fmt.Errorf("raftnode: open %s: %w", c.ID, err)
	}
	ignoresClientCAs := c.TLS.RootCAs != nil && c.TLS.ClientCAs != nil && !c.TLS.ClientCAs.Equal(c.TLS.RootCAs)
	if c.TLS.GetConfigForClient != nil || ignoresClientCAs {
		n.log.Warn("Config.TLS has settings that are not used between members: "+
			"GetConfigForClient, or ClientCAs other than RootCAs",
			"do", "put checks of certificates into VerifyConnection")
	}

	n.port = newPort(c.Listener, identity, n.log)
	n.caller = newCaller(n.port)
	if err := n.open(ctx); err != nil {
		// Clean up even if ctx has ended.
		limit, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		return nil, fmt.Errorf("raftnode: open %s: %w", c.ID, errors.Join(err, n.shutdown(limit)))
	}
	identity.source.Watch(n.port.ctx, n.verifyRenewal, n.log)
	n.port.start()
	return n, nil
}

// open opens the stores, starts raft, and registers the protocols of the port. After an error, the caller must call
// shutdown.
func (n *Node) open(ctx context.Context) error {
	if err := raft.ValidateConfig(n.c.Raft); err != nil {
		return fmt.Errorf("Config.Raft: %w", err)
	}

	if err := n.recoverDamage(func() error { return n.openStore(ctx) }); err != nil {
		return err
	}
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(n.c.Dir, snapshotsKept, n.c.Raft.Logger)
	if err != nil {
		return fmt.Errorf("snapshots in %s: %w", n.c.Dir, err)
	}

	raftStream := &stream{queue: newQueue(address(n.c.Advertise)), node: n}
	n.transport = &transport{raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  raftStream,
		MaxPool: 3,
		Timeout: transportTimeout,
		Logger:  n.c.Raft.Logger,
	})}
	n.fsm = newFSM(n.c.FSM, n.log)
	if err := n.bootstrap(snapshots); err != nil {
		return err
	}
	if err := n.recoverDamage(func() error { return n.startRaft(snapshots) }); err != nil {
		return err
	}
	close(n.opened)

	if listed, ok := n.server(raft.ServerID(n.c.ID)); ok && string(listed.Address) != n.c.Advertise {
		n.log.Warn("other members dial this member at a different address: correct Advertise, or Join it again",
			"advertise", n.c.Advertise, "configured", listed.Address)
	}
	if err := n.openBackends(); err != nil {
		return err
	}

	n.port.protocols[protoRaft] = raftStream.take
	n.port.protocols[protoCall] = n.answerCalls
	n.client = n.newPeerClient()
	if n.c.Peers != nil {
		n.servePeers()
	}
	return nil
}

// startRaft creates the raft instance. Its configuration must have been validated, because any error is attributed to
// the stored data.
func (n *Node) startRaft(snapshots raft.SnapshotStore) error {
	var err error
	n.raft, err = raft.NewRaft(n.c.Raft, n.fsm, n.logs, n.store, snapshots, n.transport)
	if err != nil {
		return n.damaged(fmt.Errorf("start raft: %w", err))
	}
	return nil
}

// openStore opens the Bolt database that serves as raft's log store and stable store.
func (n *Node) openStore(ctx context.Context) error {
	if err := os.MkdirAll(n.c.Dir, 0o700); err != nil {
		return err
	}

	// Bolt takes no context, so turn the deadline into its lock timeout. A timeout of zero would mean no limit.
	wait := lockTimeout
	if end, ok := ctx.Deadline(); ok {
		wait = max(time.Millisecond, min(wait, time.Until(end)))
	}

	path := filepath.Join(n.c.Dir, "raft.db")
	options := *bbolt.DefaultOptions
	options.Timeout = wait
	store, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &options})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return fmt.Errorf("%s has been locked by another process for %v: "+
			"the previous process is still running, stop it first: %w", path, wait, os.ErrDeadlineExceeded)
	}
	if errors.Is(err, bolterrors.ErrInvalid) || errors.Is(err, bolterrors.ErrChecksum) || errors.Is(err, bolterrors.ErrVersionMismatch) {
		return n.damaged(fmt.Errorf("%s: %w", path, err))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}

	n.store = store
	n.logs, err = raft.NewLogCache(512, store)
	return err
}

// bootstrap writes the initial raft configuration from Config.Bootstrap, unless that is empty or the node already has
// state.
func (n *Node) bootstrap(snapshots raft.SnapshotStore) error {
	if len(n.c.Bootstrap) == 0 {
		return nil
	}
	existing, err := raft.HasExistingState(n.logs, n.store, snapshots)
	if err != nil || existing {
		return err
	}
	conf := raft.Configuration{Servers: n.c.Bootstrap}
	if err := raft.BootstrapCluster(n.c.Raft, n.logs, n.store, snapshots, n.transport, conf); err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	return nil
}

// openBackends creates the membership and the record store that upgrades use.
func (n *Node) openBackends() error {
	var err error
	n.member, err = raftcluster.New(raftcluster.Config{
		Raft:         n.raft,
		Local:        raft.ServerID(n.c.ID),
		Applied:      n.fsm.applied.Load,
		Call:         n.ask,
		URL:          n.c.URL,
		Probe:        n.c.Probe,
		Logger:       n.log,
		Replica:      n.fsm.replica,
		Certificates: n.port.identity.source,
	})
	if err != nil {
		return err
	}
	n.record, err = raftcluster.NewStore(raftcluster.StoreConfig{Member: n.member, Machine: n.fsm.machine, Wrap: wrapRecord})
	return err
}

// ask implements raftcluster.Call: it delivers request to the raftcluster.Member of the server to.
func (n *Node) ask(ctx context.Context, to raft.Server, request []byte) ([]byte, error) {
	r, err := n.caller.call(ctx, to, kindAsk, request)
	if err != nil {
		return nil, err
	}
	if r.status != replyDone {
		return nil, fmt.Errorf("raftnode: call %s: %s", to.ID, r.body)
	}
	return r.body, nil
}

// Raft returns the underlying raft instance. Do not apply commands through it, because they would not reach your state
// machine. Use [Node.Apply].
func (n *Node) Raft() *raft.Raft { return n.raft }

// Membership returns this member's view of the cluster, for upgrade.Config.Cluster.
func (n *Node) Membership() *raftcluster.Member { return n.member }

// Tracking returns the store that keeps the shared upgrade state in the raft log, for upgrade.Config.Tracking.
func (n *Node) Tracking() *raftcluster.Store { return n.record }
