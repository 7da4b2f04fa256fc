package httpserver

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/backend"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/service"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A Server runs an [http.Server] in a process that can upgrade its own binary. You may change Data and
// Restart.ListenConfig until [Server.Boot], and the other fields of its Config until you call [Server.ListenAndServe]
// or [Server.Serve].
type Server struct {
	Config

	// Started describes how this process started, such as after an upgrade or a rollback. Boot sets it.
	Started *upgrade.Started
	// Sockets opens listeners that stay open across a restart. Boot sets it.
	Sockets *restart.Sockets

	service service.Service
	cluster service.ClusterSlot

	handlesSignals bool // the context of Serve ends at SIGTERM and SIGINT
}

// settings returns a copy of the server's current public fields, for package service.
func (s *Server) settings() *service.Config {
	return &service.Config{
		Package:         "httpserver",
		Product:         s.Product,
		Version:         s.Version,
		Variant:         s.Variant,
		Keys:            s.Keys,
		Feed:            s.Feed,
		Dir:             s.Dir,
		NoSocket:        s.NoSocket,
		API:             s.API,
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

// Peers returns the handler for upgrade requests from other members of a cluster. It serves nothing else and does no
// authentication, so serve it on a port that only members can reach. Also set Cluster, Tracking and PeerClient in
// [Config.Upgrade]. [Server.ServePeers] provides both the port and PeerClient.
func (s *Server) Peers() http.Handler { return s.service.Peers() }

// ClusterSlot lets raftcluster.NewTransport wire this server into its cluster, and calls [Server.Boot] if necessary.
// Applications do not call it.
func (s *Server) ClusterSlot() (*backend.Slot, error) {
	if err := s.ensureBooted(); err != nil {
		return nil, err
	}
	return s.cluster.Open(&s.service, nil)
}

// ServePeers serves requests from other cluster members on the TCP address addr with mutual TLS, and sets
// Upgrade.PeerClient. Call it once, before ListenAndServe. It does not block, and calls [Server.Boot] if necessary. The
// port accepts connections before the server is ready, and stays open during a restart. Each cluster.Member.Addr must
// be the https URL of that member's port.
//
// config.RootCAs is the members' CA, which must sign only member certificates. It also verifies clients, unless
// ClientCAs is set. This member's certificate is in Certificates, or comes from both GetCertificate and
// GetClientCertificate. It must be valid for server and client authentication, and name the host of the member's URL,
// or ServerName. ClientAuth and NextProtos are ignored. The error wraps [io/fs.ErrInvalid] if the CA or the certificate
// is missing, or if InsecureSkipVerify is set.
func (s *Server) ServePeers(addr string, config *tls.Config) error {
	if err := s.ensureBooted(); err != nil {
		return err
	}
	return s.service.ServePeers(s.settings(), &s.Upgrade, addr, config)
}

// Request reports a request or job to canary analysis, which compares a new binary's results with those of the previous
// one. Call it when the work begins, and call done with the work's error when it ends. Before [Server.Boot], it does
// nothing. See [restart.Sockets.Request].
func (s *Server) Request(name string) (done func(error)) { return s.service.Request(name) }

// Snapshot returns this member's cached view of the upgrade state, for example for package metrics. Until the server is
// serving, only Product and Version are set. See [upgrade.Orchestrator.Snapshot].
func (s *Server) Snapshot() upgrade.Snapshot { return s.service.Snapshot(s.Product, s.Version) }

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

// Command returns the "upgrade" command with its subcommands. If your binary has its own cobra commands, add it to them
// with AddCommand.
func (s *Server) Command() *cobra.Command { return s.settings().Command() }

// Boot prepares the process to serve: it rolls back a new binary that has failed, prepares [Config.Data], and sets
// Started and Sockets. If it rolls back, it does not return.
//
// Call it before you open a database or anything else that another version also opens. ListenAndServe and Serve call it
// if necessary. Once it has succeeded, further calls do nothing.
func (s *Server) Boot() error {
	c := s.settings()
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
	if err := s.ensureBooted(); err != nil {
		return err
	}
	return s.service.CatchUp(ctx, s.settings())
}

// ListenAndServe serves srv on srv.Addr and performs this server's part in upgrades. The listening socket stays open
// across a restart, so clients wait briefly and no request is lost. A cluster member opens its port immediately, but
// accepts clients only once its data have caught up with the cluster: see [Config.SyncTimeout].
//
// ListenAndServe returns nil when SIGTERM, SIGINT or an upgrade has stopped the server. It also returns nil as soon as
// you call srv.Shutdown or srv.Close, unless that is part of a restart.
//
// In a restart it does not return. If main's goroutine has called it, and there is no Stop hook, the restart runs that
// goroutine's deferred calls instead. Statements that follow the call do not run.
func (s *Server) ListenAndServe(srv *http.Server) error {
	return s.listen(cmp.Or(srv.Addr, ":http"), func(ctx context.Context, l net.Listener) error {
		return s.Serve(ctx, srv, l)
	})
}

// ListenAndServeTLS is like [Server.ListenAndServe], but serves HTTPS. The file names may be empty if srv.TLSConfig has
// a certificate. Renewed files take effect within seconds. A pair that is half replaced, is not valid now, or is for
// other hosts is not used, and refuses upgrades, restarts and drains.
func (s *Server) ListenAndServeTLS(srv *http.Server, certFile, keyFile string) error {
	return s.listen(cmp.Or(srv.Addr, ":https"), func(ctx context.Context, l net.Listener) error {
		return s.ServeTLS(ctx, srv, l, certFile, keyFile)
	})
}

// listen opens a listener on addr that survives restarts, and calls serve with a context that SIGTERM or SIGINT
// cancels.
func (s *Server) listen(addr string, serve func(context.Context, net.Listener) error) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	s.handlesSignals = true

	if err := s.ensureBooted(); err != nil {
		return err
	}
	l, err := s.Sockets.Listen(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	return serve(ctx, l)
}

// Serve is like [Server.ListenAndServe], but serves on l until ctx is done or srv is shut down. The listener must come
// from s.Sockets.Listen.
func (s *Server) Serve(ctx context.Context, srv *http.Server, l net.Listener) error {
	return s.serve(ctx, srv, func() error { return srv.Serve(l) }, "http://"+hostOf(l))
}

// ServeTLS is like [Server.Serve], but serves HTTPS. The files may be PEM or DER. Their names may be empty if
// srv.TLSConfig has a certificate.
func (s *Server) ServeTLS(ctx context.Context, srv *http.Server, l net.Listener, certFile, keyFile string) error {
	if err := s.ensureBooted(); err != nil {
		return err
	}

	watching, stopWatching := context.WithCancel(context.WithoutCancel(ctx))
	defer stopWatching()
	if err := s.useCertificate(watching, srv, certFile, keyFile); err != nil {
		return err
	}

	accept := func() error { return srv.ServeTLS(l, "", "") } // the certificate is in srv.TLSConfig
	return s.serve(ctx, srv, accept, "https://"+hostOf(l))
}

// hostOf returns the host and port of l for a URL. It uses localhost if l has no specific IP address.
func hostOf(l net.Listener) string {
	host, port, err := net.SplitHostPort(l.Addr().String())
	if err != nil {
		return "localhost"
	}
	if ip := net.ParseIP(host); ip == nil || ip.IsUnspecified() {
		host = "localhost"
	}
	return net.JoinHostPort(host, port)
}

func (s *Server) ensureBooted() error {
	if s.Sockets != nil {
		return nil
	}
	return s.Boot()
}

// serve adds the API and the health route to srv, and runs the engine while accept serves clients.
func (s *Server) serve(ctx context.Context, srv *http.Server, accept func() error, url string) error {
	if err := s.ensureBooted(); err != nil {
		return err
	}
	health, err := s.health()
	if err != nil {
		return err
	}
	config := s.settings()
	config.WrapStopHook()
	config.UseDeferredCalls(s.service.NewDeferredCalls())
	if s.handlesSignals {
		config.Deferred.CatchStopSignals()
	}

	// The routes can be added only once the engine exists.
	var withRoutes http.Handler
	addRoutes := func(o *upgrade.Orchestrator) error {
		if err := s.mount(srv, config.APIConfig(o)); err != nil {
			return err
		}
		if health != nil {
			srv.Handler = &router{app: handlerOf(srv), api: health, exact: s.Health}
		}
		withRoutes = srv.Handler
		if err := s.Sockets.Attach(srv); err != nil {
			return fmt.Errorf("httpserver: %w", err)
		}
		return nil
	}

	// If accept has returned ErrServerClosed before the engine shuts srv down, the application has closed srv itself.
	// If it has only reacted to Draining, it relies on this package to wait for the requests.
	var closedByApp atomic.Bool
	serveClients := func() error {
		err := accept()
		closedByApp.Store(errors.Is(err, http.ErrServerClosed) && !config.IsDraining())
		return err
	}
	shutdown := func(ctx context.Context) error {
		if closedByApp.Load() {
			// The application has called Shutdown; do not limit its wait or repeat its hooks.
			return nil
		}
		return config.ShutdownHTTP(ctx, srv)
	}

	app := service.App{
		URL:      url,
		Mount:    addRoutes,
		Servers:  []func() error{serveClients},
		Shutdown: shutdown,

		IsLibraryRoute: func(r *http.Request) bool { return isMounted(withRoutes, r) || s.isUpgradeRouteOnMux(r) },
		BeforeDeferred: func() { beginShutdown(srv) },
	}
	if err := s.cluster.Attach(config, &app); err != nil {
		return err
	}
	return s.service.Run(ctx, config, app)
}

// beginShutdown shuts down the drained srv, so that it calls the functions of its RegisterOnShutdown. It does not wait
// for the requests that the drain has given up on.
func beginShutdown(srv *http.Server) {
	expired, cancel := context.WithCancel(context.Background())
	cancel()
	_ = srv.Shutdown(expired)
}
