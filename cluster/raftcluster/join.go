package raftcluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"

	"github.com/hashicorp/raft"
)

// A JoinConfig describes an existing raft server to [Join]. All fields except URL and Logger are required.
type JoinConfig struct {
	// Raft is the application's raft instance. Join neither starts nor stops it.
	Raft *raft.Raft

	// Local is the ID of this server, the same as raft.Config.LocalID.
	Local raft.ServerID

	// FSM is the result of [Wrap] or [WrapEntries] that was passed to raft.NewRaft.
	FSM raft.FSM

	// Logs is the log store that was passed to raft.NewRaft.
	Logs raft.LogStore

	// Members is the stream layer for requests between members, and must be reachable only by them. Use the toMembers
	// result of [ListenTLS], [ListenTCP] or [Share], or your own layer. It must dial the addresses in raft's
	// configuration.
	//
	// It must accept connections as long as this member runs, so do not use a listener that closes when clients are
	// drained. Closing it stops the [Node].
	Members raft.StreamLayer

	// Upgrades serves the upgrade requests of other members. Use the Peers handler of an httpserver.Server, or a
	// handler of package httpapi whose Authorize permits only httpapi.RightPeer.
	Upgrades http.Handler

	// URL looks up the base URL at which operators reach a member's upgrade API, such as https://m2.example.org:8080.
	// It runs in the background with a timeout of five seconds, so it may use the network. It is called again after 30
	// seconds, or one second after an error.
	//
	// Members do not need it to reach each other. A member without a known URL is shown with its raft address, as
	// raft://10.0.0.2:7000. If URL is nil, operators can reach a member only from that member's machine.
	URL func(ctx context.Context, s raft.Server) (string, error)

	// Logger receives diagnostic messages. If nil, nothing is logged.
	Logger Logger

	addressProvider raft.ServerAddressProvider // of the Transport that calls Join; may be nil
}

// A Node holds the backends that a raft server needs for upgrades. Assign its fields to the fields of upgrade.Config
// with the same names. It needs no closing, and stops when [JoinConfig.Members] is closed.
type Node struct {
	// Cluster lists the members of the raft cluster, and transfers leadership.
	Cluster *Member

	// Tracking stores the shared upgrade state in the raft log.
	Tracking *Store

	// PeerClient sends requests to the [JoinConfig.Upgrades] handler of other members, addressed by their
	// cluster.Member.Addr.
	PeerClient *http.Client
}

// Join creates the upgrade backends for an existing raft server, and starts serving the requests of other members. It
// does not change the raft configuration. The error wraps [fs.ErrInvalid] if a field of c is missing or invalid.
func Join(c JoinConfig) (*Node, error) {
	if field := c.missingField(); field != "" {
		return nil, fmt.Errorf("raftcluster: JoinConfig.%s is required: %w", field, fs.ErrInvalid)
	}
	wrapper, ok := c.FSM.(interface{ layer() *wrapped })
	if !ok {
		return nil, fmt.Errorf("raftcluster: JoinConfig.FSM is a %T: "+
			"give raft.NewRaft what Wrap returns, and the same here: %w", c.FSM, fs.ErrInvalid)
	}
	if c.Logger == nil {
		c.Logger = nopLogger{}
	}

	fsm := wrapper.layer() // the state machine that Wrap has put around the application's
	if err := checkRecordRestored(c.Raft, fsm); err != nil {
		return nil, err
	}

	if sharedPort, ok := c.Members.(members); ok {
		sharedPort.s.stopWith(c.Raft)
	}

	peers := newPeers(c)
	progress := progress{raft: c.Raft, fsm: fsm, logs: c.Logs}

	member, err := New(Config{
		Raft:           c.Raft,
		Local:          c.Local,
		Applied:        progress.applied,
		Call:           peers.call,
		URL:            peers.addresses.urlOf,
		Logger:         c.Logger,
		Replica:        fsm.replica,
		Certificates:   c.watchCertificates(),
		appliedThrough: progress.appliedThrough,
		exposure:       c.portExposure(),
	})
	if err != nil {
		return nil, err
	}
	store, err := NewStore(StoreConfig{Member: member, Machine: fsm.record, extensions: []byte(recordEntry)})
	if err != nil {
		return nil, err
	}

	go peers.serve(member)
	return &Node{Cluster: member, Tracking: store, PeerClient: &http.Client{Transport: peers}}, nil
}

// checkRecordRestored fails if fsm keeps the upgrade record in raft's snapshots, and r has a snapshot but did not
// restore it. The record is then lost.
func checkRecordRestored(r *raft.Raft, fsm *wrapped) error {
	snapshotIndex := lastSnapshot(r)
	if snapshotIndex > 0 && fsm.snapshots && !fsm.record.originKnown() {
		return fmt.Errorf("raftcluster: raft did not restore its snapshot of entry %d, "+
			"and with it the record of upgrades: leave NoSnapshotRestoreOnStart out of the raft.Config, "+
			"or use WrapEntries, and keep the record where your state is: %w", snapshotIndex, fs.ErrInvalid)
	}
	return nil
}

// portExposure returns the place that records whether the members' port accepts unauthenticated connections. A port
// that is shared with raft already has one.
func (c JoinConfig) portExposure() *exposure {
	if sharedPort, ok := c.Members.(members); ok {
		return &sharedPort.s.exposure
	}
	return new(exposure)
}

// missingField returns the name of the first required field that is not set, or "" if there is none.
func (c *JoinConfig) missingField() string {
	switch {
	case c.Raft == nil:
		return "Raft"
	case c.Local == "":
		return "Local"
	case c.FSM == nil:
		return "FSM"
	case c.Logs == nil:
		return "Logs"
	case c.Members == nil:
		return "Members"
	case c.Upgrades == nil:
		return "Upgrades"
	}
	return ""
}

// errNoMember is the error for an address that no member has.
var errNoMember = errors.New("no member")
