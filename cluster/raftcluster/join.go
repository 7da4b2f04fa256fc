package raftcluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"

	"github.com/hashicorp/raft"
)

// A JoinConfig says how Join joins a server to upgrades. All but URL and Logger are
// required.
type JoinConfig struct {
	Raft  *raft.Raft    // the host's; Join does not start or stop it
	Local raft.ServerID // as in the raft.Config
	FSM   raft.FSM      // of Wrap or WrapEntries, as Raft was given it
	Logs  raft.LogStore // as Raft was given it

	// Members is the port on which members ask each other, and nobody else: that of
	// ListenTLS, ListenTCP or Share, or one of your own. It dials the addresses in raft's
	// configuration. It must accept as long as this member takes part, so do not use a
	// listener that a drain closes. When it is closed, Node has ended.
	Members raft.StreamLayer

	// Upgrades answers what other members ask of this one for upgrades. Use Peers of an
	// httpserver.Server, or a handler of package httpapi whose Authorize permits only
	// httpapi.RightPeer.
	Upgrades http.Handler

	// URL looks up where operators reach the upgrade API of a member, by a base URL such
	// as https://m2.example.org:8080. It may ask over the network: it has five seconds,
	// and runs in the background. It is called again after half a minute, or one second
	// after an error.
	//
	// Members do not need it to reach each other. A member whose URL is not known is
	// shown by its address in raft, as raft://10.0.0.2:7000. If URL is nil, operators use
	// each member from its own machine.
	URL func(ctx context.Context, s raft.Server) (string, error)

	Logger Logger // nothing is logged if nil
}

// A Node is a server's part in upgrades. Give its fields to the fields of upgrade.Config
// with the same names. It needs no closing: it ends with JoinConfig.Members.
type Node struct {
	Cluster    *Member
	Tracking   *Store
	PeerClient *http.Client // reaches the JoinConfig.Upgrades of other members, by their cluster.Member.Addr
}

// Join makes everything that upgrades need of your cluster. The error wraps fs.ErrInvalid
// if a field of c is missing or wrong.
func Join(c JoinConfig) (*Node, error) {
	for _, field := range []struct {
		name    string
		missing bool
	}{
		{"Raft", c.Raft == nil}, {"Local", c.Local == ""}, {"FSM", c.FSM == nil}, {"Logs", c.Logs == nil},
		{"Members", c.Members == nil}, {"Upgrades", c.Upgrades == nil},
	} {
		if field.missing {
			return nil, fmt.Errorf("raftcluster: JoinConfig.%s is required: %w", field.name, fs.ErrInvalid)
		}
	}
	f, ok := c.FSM.(interface{ layer() *wrapped })
	if !ok {
		return nil, fmt.Errorf("raftcluster: JoinConfig.FSM is a %T: give raft.NewRaft what Wrap returns, and the same here: %w", c.FSM, fs.ErrInvalid)
	}
	if c.Logger == nil {
		c.Logger = nopLogger{}
	}
	fsm := f.layer()
	if index := lastSnapshot(c.Raft); index > 0 && fsm.snapshots && !fsm.record.originKnown() {
		return nil, fmt.Errorf("raftcluster: raft did not restore its snapshot of entry %d, and with it the record of upgrades: "+
			"leave NoSnapshotRestoreOnStart out of the raft.Config, or use WrapEntries, and keep the record where your state is: %w", index, fs.ErrInvalid)
	}
	p := newPeers(c)
	at := progress{c.Raft, fsm, c.Logs}
	port := new(exposure)
	if m, ok := c.Members.(members); ok {
		port = &m.s.exposure
	}
	member, err := New(Config{
		Raft: c.Raft, Local: c.Local, Applied: at.applied, appliedThrough: at.appliedThrough, exposure: port,
		Call: p.call, URL: p.addresses.urlOf, Logger: c.Logger, Replica: fsm.replica,
	})
	if err != nil {
		return nil, err
	}
	store, err := NewStore(StoreConfig{Member: member, Machine: fsm.record, extensions: []byte(recordEntry)})
	if err != nil {
		return nil, err
	}
	go p.serve(member)
	return &Node{Cluster: member, Tracking: store, PeerClient: &http.Client{Transport: p}}, nil
}

// errNoMember is the error for an address that no member has.
var errNoMember = errors.New("no member")
