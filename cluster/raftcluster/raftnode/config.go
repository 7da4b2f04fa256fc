package raftnode

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster"
)

const (
	// transportTimeout limits one raft RPC, unless package slowlink extends it. It is also how long writes may be
	// refused after a leadership transfer to a frozen member.
	transportTimeout = 2500 * time.Millisecond

	// lockTimeout is how long the previous process may take to release the store.
	lockTimeout = 5 * time.Second

	// closeTimeout bounds Close if its context does not.
	closeTimeout = 10 * time.Second

	// finishTimeout bounds how long Close waits for commands under way.
	finishTimeout = time.Second

	// snapshotsKept is the number of snapshots retained on disk.
	snapshotsKept = 2
)

// A Config configures a raft [Node] for [Open]. ID, Dir, Listener and TLS are required.
type Config struct {
	// ID identifies this member in the cluster. It must never change.
	ID string

	// Dir is the directory for this node's raft log and snapshots. It must not be shared, and is created if necessary.
	Dir string

	// Listener accepts TCP connections from other members. It may be inherited from the previous process; see [Listen].
	// The caller keeps ownership: [Node.Close] stops accepting but leaves it open for the next process or Node. A
	// listener without a SetDeadline method is closed instead.
	Listener net.Listener

	// Advertise is the host:port at which the others dial this member; the
	// listener's own address if "".
	Advertise string

	// TLS configures mutual TLS between members. Its certificate must identify this member with a [MemberURI], and
	// allow server and client authentication. RootCAs is the CA of all members. GetCertificate and GetClientCertificate
	// may replace Certificates. The files of [LoadTLS] can be renewed without a restart.
	//
	// VerifyPeerCertificate and VerifyConnection are called for both incoming and outgoing connections.
	// GetConfigForClient is ignored, and so is ClientCAs if RootCAs is set.
	TLS *tls.Config

	// FSM is the application's state machine, or nil if raft stores only the upgrade state. It receives only the
	// commands passed to [Node.Apply], each at most once. Its Apply must return a []byte of at most [MaxCommand] bytes,
	// an error, or nil. raft.BatchingFSM and raft.ConfigurationStore are ignored.
	FSM raft.FSM

	// Bootstrap lists the members of a new cluster, including this one. It must be the same on all of them, and is
	// ignored once there is state on disk. To add this member to a running cluster, leave it empty and call [Node.Join]
	// on another member.
	Bootstrap []raft.Server

	// Trust lists members that may connect although they are not in this node's raft configuration yet: those that will
	// add this node to the cluster, or that joined while it was down.
	Trust []raft.ServerID

	// Raft is raft's configuration. If nil, raft.DefaultConfig is used. Its LocalID is replaced by [Config.ID], and its
	// Logger defaults to [Config.Logger]. NoSnapshotRestoreOnStart is refused, because the upgrade state is kept only
	// in memory and in snapshots.
	Raft *raft.Config

	// URL returns the base URL of a member's upgrade API. If nil, that is "https://" followed by the member's raft
	// address. [Node.PeerClient] identifies members by the host and port of this URL.
	URL func(raft.Server) string

	// Peers serves HTTP/1.1 requests from other members on Listener. Only authenticated members can reach it, and
	// [PeerID] identifies the sender.
	Peers http.Handler

	// Probe checks the health of another member, and returns it with Healthy set. If Probe is nil, a member is healthy
	// if it answers a ping within a second.
	Probe func(context.Context, cluster.Member) (cluster.Member, error)

	// Logger receives the node's log messages. If nil, hclog's default logger is used, with the name raftnode.
	Logger hclog.Logger
}

// withDefaults validates c, and returns a copy with the defaults filled in.
func (c Config) withDefaults() (Config, error) {
	if err := c.checkRequired(); err != nil {
		return c, err
	}

	if c.Advertise == "" {
		c.Advertise = c.Listener.Addr().String()
	}
	if err := checkAdvertised(c.Advertise); err != nil {
		return c, err
	}

	isLocal := func(s raft.Server) bool { return string(s.ID) == c.ID }
	if len(c.Bootstrap) > 0 && !slices.ContainsFunc(c.Bootstrap, isLocal) {
		return c, fmt.Errorf("Config.Bootstrap: %s is not among the members of the new cluster: %w", c.ID, fs.ErrInvalid)
	}

	if c.URL == nil {
		c.URL = func(s raft.Server) string { return "https://" + string(s.Address) }
	}
	if c.Logger == nil {
		c.Logger = hclog.Default().Named("raftnode")
	}

	raftConfig, err := c.raftConfigForNode()
	if err != nil {
		return c, err
	}
	c.Raft = raftConfig
	return c, nil
}

// checkAdvertised returns an error unless addr is a host and port that other members can dial.
func checkAdvertised(addr string) error {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("Config.Advertise: %w", err)
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		return fmt.Errorf("Config.Advertise: other members cannot dial %s: name an address of this host: %w",
			addr, fs.ErrInvalid)
	}
	return nil
}

// raftConfigForNode returns a copy of the application's raft configuration, or raft's default one, with the node's ID
// and logger filled in.
func (c Config) raftConfigForNode() (*raft.Config, error) {
	raftConfig := raft.DefaultConfig()
	if c.Raft != nil {
		*raftConfig = *c.Raft
	}
	if raftConfig.NoSnapshotRestoreOnStart {
		return nil, fmt.Errorf("Config.Raft.NoSnapshotRestoreOnStart: "+
			"the upgrade record and the list of applied commands would be lost at each restart: "+
			"leave it unset, and have FSM.Restore skip what it already has: %w", fs.ErrInvalid)
	}
	raftConfig.LocalID = raft.ServerID(c.ID)
	if raftConfig.Logger == nil {
		raftConfig.Logger = c.Logger.Named("raft")
	}
	return raftConfig, nil
}

// checkRequired returns an error that names every required field that is not set.
func (c *Config) checkRequired() error {
	var missing []error
	need := func(ok bool, field string) {
		if !ok {
			missing = append(missing, fmt.Errorf("%s is required: %w", field, fs.ErrInvalid))
		}
	}
	need(c.ID != "", "Config.ID")
	need(c.Dir != "", "Config.Dir")
	need(c.Listener != nil, "Config.Listener")
	need(c.TLS != nil, "Config.TLS")
	return errors.Join(missing...)
}
