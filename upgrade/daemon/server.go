package daemon

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/service"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A Server is a process that replaces its own program. You may change Data and Restart of its
// Config until Boot or the first Listen, and the rest until Run.
type Server struct {
	Config

	Started *upgrade.Started // from Boot on
	Sockets *restart.Sockets // from Boot on

	service  service.Service
	shutdown atomic.Pointer[shutdown] // from Run on

	mu        sync.Mutex                    // for Boot and the fields below
	servers   []func(context.Context) error // each gets the context of Run
	stops     []func(context.Context) error // in the order in which they are called
	addStops  []func(context.Context) error // those of the stops that belong to a server of Add
	running   bool
	framework *framework // nil unless Main was called

	command sync.Mutex // held while a command of Command runs
}

func (s *Server) settings() *service.Config {
	return &service.Config{
		Package: "daemon", Product: s.Product, Version: s.Version, Variant: s.Variant,
		Keys: s.Keys, Feed: s.Feed, Dir: s.Dir, Data: s.Data, Upgrade: s.Upgrade, Restart: s.Restart,
		Serving: s.Serving, SyncTimeout: s.SyncTimeout, ShutdownTimeout: s.ShutdownTimeout,
		Fleet: func() upgrade.Fleet { return cmp.Or(s.Fleet, s.Upgrade.Fleet) }, HealthDelay: s.HealthDelay,
		Started: s.Started, Sockets: s.Sockets, HandOver: s.HandOver,
	}
}

// Orchestrator returns the engine, with which your own code can stage and start an upgrade. It is
// nil until Serving is called, or would be.
func (s *Server) Orchestrator() *upgrade.Orchestrator { return s.service.Orchestrator() }

// New must be the first line of main. It records how the process was started: see
// [upgrade.Probe]. In two cases it does not return, but ends the process: if the old program
// has started this one to ask for its version, and if the program was started as
// "PROGRAM upgrade ...", which is a command of the operator.
//
// If your program has a command "upgrade" of its own, call [upgrade.Probe] in place of New, make
// the Server by a literal, and mount its Command under another name.
func New(c Config) *Server {
	s := &Server{Config: c}
	s.settings().Begin()
	return s
}

// Boot must be called before you open anything that the next program, or the previous one, opens
// too, and only if this process is to serve. If this program has failed, the previous one is put
// back here. After Boot, Started tells which version ran before. Listen, ListenPacket and Run
// call Boot if you have not. A second call does nothing.
func (s *Server) Boot() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Sockets != nil {
		return nil
	}
	c := s.settings()
	err := s.service.Boot(c)
	s.Started, s.Sockets, s.Upgrade.Logger = c.Started, c.Sockets, c.Upgrade.Logger
	return err
}

// CatchUp keeps an old binary off the data of its fleet. Call it once you have set Fleet and Upgrade, and before you
// open those data. If the fleet runs a later version, CatchUp installs that and restarts into it. Exit after an
// error. It calls Boot if you have not. See [upgrade.CatchUp] for its time limit.
func (s *Server) CatchUp(ctx context.Context) error {
	if err := s.bootImplicitly(); err != nil {
		return err
	}
	return s.service.CatchUp(ctx, s.settings())
}

// bootImplicitly is Boot for the calls that need it. A framework has opened the data by then, and
// may have migrated them, so that a copy would be worthless.
func (s *Server) bootImplicitly() error {
	s.mu.Lock()
	late := s.Sockets == nil && s.framework != nil && s.Data.Path != ""
	s.mu.Unlock()
	if late {
		return fmt.Errorf("daemon: Config.Data is set: call Boot before the framework opens %s, or no copy is made in time", s.Data.Path)
	}
	return s.Boot()
}

// runWithin is how long clients wait in the queue of a listener until the log says why.
const runWithin = 30 * time.Second

func (s *Server) warnUnlessRunning() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.running {
		s.Upgrade.Logger.Warn("clients are not accepted until the server calls Run or Start", "listens_for", runWithin)
	}
}

// Listen is [net.Listen] for a socket that stays open when the program is replaced: see
// [restart.Sockets.Listen]. Call it before Run, which closes the inherited sockets that nobody
// has asked for. The listener accepts from Run on.
func (s *Server) Listen(network, address string) (net.Listener, error) {
	if err := s.bootImplicitly(); err != nil {
		return nil, err
	}
	time.AfterFunc(runWithin, s.warnUnlessRunning)
	return s.Sockets.Listen(context.Background(), network, address)
}

// ListenPacket is [net.ListenPacket] for such a socket, and returns the same type, such as a
// *net.UDPConn. Datagrams that nobody has read wait for the next program, as many as the receive
// buffer holds. Call it before Run, and read in a function that you give to Add.
func (s *Server) ListenPacket(network, address string) (net.PacketConn, error) {
	if err := s.bootImplicitly(); err != nil {
		return nil, err
	}
	return s.Sockets.ListenPacket(context.Background(), network, address)
}

// Peers answers what the other members of a cluster ask of this one for upgrades, and
// nothing else. Serve it on a port that only members reach. Also set Cluster, Tracking
// and PeerClient of Upgrade. ServePeers provides the port and PeerClient.
func (s *Server) Peers() http.Handler { return s.service.Peers() }

// ServePeers serves Peers on the TCP address addr with mutual TLS, and sets Upgrade.PeerClient. Call it once, before
// Run or Start. It does not block, and calls Boot if you have not. The port accepts before the server is ready,
// and stays open during a restart. Each cluster.Member.Addr must be the https URL of that member's port.
//
// config.RootCAs is the members' CA, for clients too unless ClientCAs is set. It must sign for nobody else. This
// member's certificate is in Certificates, or comes from both GetCertificate and GetClientCertificate. It must be valid
// for servers and clients, and name the host of its URL, or ServerName. ClientAuth and NextProtos are ignored. The
// error wraps fs.ErrInvalid if the CA or the certificate is missing, or InsecureSkipVerify is set.
func (s *Server) ServePeers(addr string, config *tls.Config) error {
	if err := s.bootImplicitly(); err != nil {
		return err
	}
	return s.service.ServePeers(s.settings(), &s.Upgrade, addr, config)
}

// Health returns a handler for your load balancer; call it before Run. It answers 200, or 503 while
// Upgrade.Ready fails, while this program is too old for the data of its fleet, and for HealthDelay before
// a restart or the end.
func (s *Server) Health() http.Handler { return s.service.Health() }

// Request reports a request or job to canary analysis: see [restart.Sockets.Request]. Call done with its error.
// Before Boot, Request does nothing.
func (s *Server) Request(name string) (done func(error)) { return s.service.Request(name) }

// Snapshot returns what this process knows of upgrades, for package metrics: see
// [upgrade.Orchestrator.Snapshot]. Before Run it has only product and version.
func (s *Server) Snapshot() upgrade.Snapshot { return s.service.Snapshot(s.Product, s.Version) }
