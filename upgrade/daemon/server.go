package daemon

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/backend"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/service"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A Server runs your servers of any protocol in a process that can upgrade its own binary. You may change Data and
// Restart.ListenConfig until [Server.Boot] or the first Listen, and the other fields of its Config until [Server.Run].
type Server struct {
	Config

	// Started describes how this process started, such as after an upgrade or a rollback. Boot sets it.
	Started *upgrade.Started
	// Sockets opens listeners that stay open across a restart. Boot sets it.
	Sockets *restart.Sockets

	service  service.Service
	cluster  service.ClusterSlot
	shutdown atomic.Pointer[shutdown] // set by Run

	mu        sync.Mutex                    // guards Boot and the fields below
	servers   []func(context.Context) error // each gets the context of Run
	stops     []func(context.Context) error // in the order in which they are called
	addStops  []func(context.Context) error // the subset of stops that Add has registered
	running   bool
	framework *framework // nil unless Main was called

	command sync.Mutex // held while an upgrade command runs
}

// settings returns a copy of the server's current public fields, for package service.
func (s *Server) settings() *service.Config {
	return &service.Config{
		Package:         "daemon",
		Product:         s.Product,
		Version:         s.Version,
		Variant:         s.Variant,
		Keys:            s.Keys,
		Feed:            s.Feed,
		Dir:             s.Dir,
		Data:            s.Data,
		Upgrade:         s.Upgrade,
		Restart:         s.Restart,
		HandOver:        s.HandOver,
		Serving:         s.Serving,
		Fleet:           func() upgrade.Fleet { return cmp.Or(s.Fleet, s.Upgrade.Fleet) },
		SyncTimeout:     s.SyncTimeout,
		ShutdownTimeout: s.ShutdownTimeout,
		HealthDelay:     s.HealthDelay,
		Started:         s.Started,
		Sockets:         s.Sockets,
	}
}

// Orchestrator returns the upgrade engine, with which your own code can stage and start upgrades. It returns nil until
// the server is about to accept clients, and is available in [Config.Serving].
func (s *Server) Orchestrator() *upgrade.Orchestrator { return s.service.Orchestrator() }

// New returns a [Server] for c. Call it on the first line of main, because it records how the process was started: see
// [upgrade.Probe].
//
// In two cases New does the work itself and exits the process: if the old binary has started this one to query its
// version, and if the first argument is "upgrade", which runs an operator's command.
//
// If your binary has its own "upgrade" command, call [upgrade.Probe] instead of New, create the Server with a struct
// literal, and mount [Server.Command] under another name.
func New(c Config) *Server {
	s := &Server{Config: c}
	s.settings().Begin()
	return s
}

// Boot prepares the process to serve: it rolls back a new binary that has failed, prepares [Config.Data], and sets
// Started and Sockets. If it rolls back, it does not return.
//
// Call it before you open a database or anything else that another version also opens, and only if this process is
// going to serve. Listen, ListenPacket and Run call it if necessary. A second call does nothing.
func (s *Server) Boot() error {
	const implicit = false
	return s.boot(implicit)
}

// boot implements Boot. implicit is set if another method calls it.
func (s *Server) boot(implicit bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Sockets != nil {
		return nil
	}
	c := s.settings()
	c.AfterFramework = implicit && s.framework != nil
	err := s.service.Boot(c)
	s.Started = c.Started
	s.Sockets = c.Sockets
	s.Upgrade.Logger = c.Upgrade.Logger
	return err
}

// CatchUp updates this server to the version of its fleet before the application starts, so that an outdated binary
// never touches the shared data. Call it after you set Fleet and Upgrade, and before you open the data. If the fleet
// runs a later version, CatchUp installs it and restarts. Exit if it returns an error. It calls [Server.Boot] if
// necessary. See [upgrade.CatchUp] for its time limit.
func (s *Server) CatchUp(ctx context.Context) error {
	if err := s.bootImplicitly(); err != nil {
		return err
	}
	return s.service.CatchUp(ctx, s.settings())
}

// bootImplicitly calls Boot for methods that need it.
func (s *Server) bootImplicitly() error {
	const implicit = true
	return s.boot(implicit)
}

// runWithin is how long after Listen a warning is logged if Run has not been called.
const runWithin = 30 * time.Second

// warnUnlessRunning logs that clients are kept waiting, if neither Run nor Start has been called.
func (s *Server) warnUnlessRunning() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.running {
		s.Upgrade.Logger.Warn("clients are not accepted until the server calls Run or Start", "listens_for", runWithin)
	}
}

// Listen is like [net.Listen], but the socket stays open across a restart: see [restart.Sockets.Listen]. Call it before
// [Server.Run], which closes unclaimed inherited sockets. The listener accepts connections only once Run is called.
func (s *Server) Listen(network, address string) (net.Listener, error) {
	if err := s.bootImplicitly(); err != nil {
		return nil, err
	}
	time.AfterFunc(runWithin, s.warnUnlessRunning)
	return s.Sockets.Listen(context.Background(), network, address)
}

// ListenPacket is like [net.ListenPacket] and returns the same types, such as [*net.UDPConn], but the socket stays open
// across a restart. Unread datagrams wait for the next binary, as far as the receive buffer holds them. Call it before
// [Server.Run], and read from it in a function that you pass to [Server.Add].
func (s *Server) ListenPacket(network, address string) (net.PacketConn, error) {
	if err := s.bootImplicitly(); err != nil {
		return nil, err
	}
	return s.Sockets.ListenPacket(context.Background(), network, address)
}

// Peers returns the handler for upgrade requests from other members of a cluster. It serves nothing else and does no
// authentication, so serve it on a port that only members can reach. Also set Cluster, Tracking and PeerClient in
// [Config.Upgrade]. [Server.ServePeers] provides both the port and PeerClient.
func (s *Server) Peers() http.Handler { return s.service.Peers() }

// ClusterSlot lets raftcluster.NewTransport wire this server into its cluster, and calls [Server.Boot] if necessary.
// Applications do not call it.
func (s *Server) ClusterSlot() (*backend.Slot, error) {
	if err := s.bootImplicitly(); err != nil {
		return nil, err
	}
	return s.cluster.Open(&s.service, s.OnStop)
}

// ServePeers serves requests from other cluster members on the TCP address addr with mutual TLS, and sets
// Upgrade.PeerClient. Call it once, before Run or Start. It does not block, and calls [Server.Boot] if necessary. The
// port accepts connections before the server is ready, and stays open during a restart. Each cluster.Member.Addr must
// be the https URL of that member's port.
//
// config.RootCAs is the members' CA, which must sign only member certificates. It also verifies clients, unless
// ClientCAs is set. This member's certificate is in Certificates, or comes from both GetCertificate and
// GetClientCertificate. It must be valid for server and client authentication, and name the host of the member's URL,
// or ServerName. ClientAuth and NextProtos are ignored. The error wraps [io/fs.ErrInvalid] if the CA or the certificate
// is missing, or if InsecureSkipVerify is set.
func (s *Server) ServePeers(addr string, config *tls.Config) error {
	if err := s.bootImplicitly(); err != nil {
		return err
	}
	return s.service.ServePeers(s.settings(), &s.Upgrade, addr, config)
}

// Health returns a health check handler for your load balancer. Call it before [Server.Run]. The handler normally
// returns 200. It returns 503 while Upgrade.Ready fails, while this binary is too old for its fleet's data, and for
// [Config.HealthDelay] before a restart or shutdown. In a cluster, it also returns 503 after a start: see
// [Config.SyncTimeout].
func (s *Server) Health() http.Handler { return s.service.Health() }

// Request reports a request or job to canary analysis, which compares a new binary's results with those of the previous
// one. Call it when the work begins, and call done with the work's error when it ends. Before [Server.Boot], it does
// nothing. See [restart.Sockets.Request].
func (s *Server) Request(name string) (done func(error)) { return s.service.Request(name) }

// Snapshot returns this member's cached view of the upgrade state, for example for package metrics. Until the server is
// serving, only Product and Version are set. See [upgrade.Orchestrator.Snapshot].
func (s *Server) Snapshot() upgrade.Snapshot { return s.service.Snapshot(s.Product, s.Version) }
