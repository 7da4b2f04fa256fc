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

	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/service"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A Server is a process that serves HTTP and replaces its own program. You may change its
// Config until you call ListenAndServe or Serve.
type Server struct {
	Config

	Started *upgrade.Started // from Boot on
	Sockets *restart.Sockets // from Boot on: what listens by its Listen lives on

	service service.Service
}

func (s *Server) settings() *service.Config {
	return &service.Config{
		Package: "httpserver", Product: s.Product, Version: s.Version, Variant: s.Variant,
		Keys: s.Keys, Feed: s.Feed, Dir: s.Dir, NoSocket: s.NoSocket, API: s.API, Data: s.Data, Upgrade: s.Upgrade, Restart: s.Restart,
		Serving: s.Serving, SyncTimeout: s.SyncTimeout, ShutdownTimeout: s.ShutdownTimeout,
		Fleet: func() upgrade.Fleet { return cmp.Or(s.Fleet, s.Upgrade.Fleet) }, HealthDelay: s.HealthDelay,
		Started: s.Started, Sockets: s.Sockets, HandOver: s.HandOver,
	}
}

// Peers answers what the other members of a cluster ask of this one for upgrades, and
// nothing else. Serve it on a port that only members reach. Also set Cluster, Tracking
// and PeerClient of Upgrade. ServePeers provides the port and PeerClient.
func (s *Server) Peers() http.Handler { return s.service.Peers() }

// ServePeers serves Peers on the TCP address addr with mutual TLS, and sets Upgrade.PeerClient. Call it once, before
// ListenAndServe. It does not block, and calls Boot if you have not. The port accepts before the server is ready,
// and stays open during a restart. Each cluster.Member.Addr must be the https URL of that member's port.
//
// config.RootCAs is the members' CA, for clients too unless ClientCAs is set. It must sign for nobody else. This
// member's certificate is in Certificates, or comes from both GetCertificate and GetClientCertificate. It must be valid
// for servers and clients, and name the host of its URL, or ServerName. ClientAuth and NextProtos are ignored. The
// error wraps fs.ErrInvalid if the CA or the certificate is missing, or InsecureSkipVerify is set.
func (s *Server) ServePeers(addr string, config *tls.Config) error {
	if err := s.ensureBooted(); err != nil {
		return err
	}
	return s.service.ServePeers(s.settings(), &s.Upgrade, addr, config)
}

// Request reports a request or job to canary analysis: see [restart.Sockets.Request]. Call done with its error.
// Before Boot, Request does nothing.
func (s *Server) Request(name string) (done func(error)) { return s.service.Request(name) }

// Snapshot returns what this process knows of upgrades, for package metrics: see
// [upgrade.Orchestrator.Snapshot]. Before the server serves, it has only product and
// version.
func (s *Server) Snapshot() upgrade.Snapshot { return s.service.Snapshot(s.Product, s.Version) }

// Orchestrator returns the engine, with which your own code can stage and start an upgrade. It is
// nil until Serving is called, or would be.
func (s *Server) Orchestrator() *upgrade.Orchestrator { return s.service.Orchestrator() }

// New must be the first line of main. It records how the process was started: see
// [upgrade.Probe]. In two cases it does not return, but ends the
// process: if the old program has started this one to ask for its version, and if the
// program was started as "PROGRAM upgrade ...", which is a command of the operator.
//
// If your program has a command "upgrade" of its own, mount Command instead, and call
// [upgrade.Probe] in place of New.
func New(c Config) *Server {
	s := &Server{Config: c}
	s.settings().Begin()
	return s
}

// Command returns the operator's commands, for a program that has commands of its own.
// Mount them in your tree with AddCommand.
func (s *Server) Command() *cobra.Command { return s.settings().Command() }

// Boot must be called before you open anything that the next program, or the previous
// one, opens too. If this program is no good, the previous one is put back here. After
// Boot, Started tells which version ran before. ListenAndServe and Serve call Boot if you
// have not.
func (s *Server) Boot() error {
	c := s.settings()
	err := s.service.Boot(c)
	s.Started, s.Sockets, s.Upgrade.Logger = c.Started, c.Sockets, c.Upgrade.Logger
	return err
}

// CatchUp keeps an old binary off the data of its fleet. Call it once you have set Fleet and Upgrade, and before you
// open those data. If the fleet runs a later version, CatchUp installs that and restarts into it. Exit after an
// error. It calls Boot if you have not. See [upgrade.CatchUp] for its time limit.
func (s *Server) CatchUp(ctx context.Context) error {
	if err := s.ensureBooted(); err != nil {
		return err
	}
	return s.service.CatchUp(ctx, s.settings())
}

// ListenAndServe serves srv on srv.Addr. It returns nil when SIGTERM, SIGINT or an
// upgrade has ended the server. It also does as soon as you call Shutdown or Close of srv,
// unless that is a part of a restart. Its listening socket stays open when the program is
// replaced: clients wait for a moment, and lose nothing. A member of a cluster opens its
// port at once, and lets clients in when it has what the others have: see SyncTimeout.
func (s *Server) ListenAndServe(srv *http.Server) error {
	return s.listen(cmp.Or(srv.Addr, ":http"), func(ctx context.Context, l net.Listener) error { return s.Serve(ctx, srv, l) })
}

// ListenAndServeTLS is ListenAndServe with TLS. The names of the files may be "" if
// srv.TLSConfig has a certificate.
func (s *Server) ListenAndServeTLS(srv *http.Server, certFile, keyFile string) error {
	return s.listen(cmp.Or(srv.Addr, ":https"), func(ctx context.Context, l net.Listener) error {
		return s.ServeTLS(ctx, srv, l, certFile, keyFile)
	})
}

func (s *Server) listen(addr string, serve func(context.Context, net.Listener) error) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := s.ensureBooted(); err != nil {
		return err
	}
	l, err := s.Sockets.Listen(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	return serve(ctx, l)
}

// Serve serves srv on l, which is from Sockets.Listen, until ctx is done or srv is shut
// down.
func (s *Server) Serve(ctx context.Context, srv *http.Server, l net.Listener) error {
	return s.serve(ctx, srv, func() error { return srv.Serve(l) }, "http://"+hostOf(l))
}

// ServeTLS is Serve with TLS. The files are PEM or DER. Their names may be "" if
// srv.TLSConfig has a certificate.
func (s *Server) ServeTLS(ctx context.Context, srv *http.Server, l net.Listener, certFile, keyFile string) error {
	if err := s.ensureBooted(); err != nil {
		return err
	}
	var reads []func() error
	if certFile != "" || keyFile != "" {
		pair, err := certfile.Pair(certFile, keyFile)
		if err != nil {
			return fmt.Errorf("httpserver: %w", err)
		}
		c := &tls.Config{}
		if srv.TLSConfig != nil {
			c = srv.TLSConfig.Clone()
		}
		c.Certificates = []tls.Certificate{pair}
		srv.TLSConfig = c
		cert, key := service.Absolute(certFile), service.Absolute(keyFile)
		reads = append(reads, func() error { _, err := certfile.Pair(cert, key); return err })
	}
	return s.serve(ctx, srv, func() error { return srv.ServeTLS(l, "", "") }, "https://"+hostOf(l), reads...)
}

// hostOf is how others reach l, as far as its address tells.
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

// serve serves srv by accept. reads repeat what the caller has read from files.
func (s *Server) serve(ctx context.Context, srv *http.Server, accept func() error, url string, reads ...func() error) error {
	if err := s.ensureBooted(); err != nil {
		return err
	}
	health, err := s.health()
	if err != nil {
		return err
	}
	c := s.settings()
	var shutDown atomic.Bool
	return s.service.Run(ctx, c, service.App{
		URL: url, Rereads: reads,
		Mount: func(o *upgrade.Orchestrator) error {
			if err := s.mount(srv, c.APIConfig(o)); err != nil {
				return err
			}
			if health != nil {
				srv.Handler = &router{app: handlerOf(srv), api: health, exact: s.Health}
			}
			if err := s.Sockets.Attach(srv); err != nil {
				return fmt.Errorf("httpserver: %w", err)
			}
			return nil
		},
		Servers: []func() error{func() error {
			err := accept()
			shutDown.Store(errors.Is(err, http.ErrServerClosed))
			return err
		}},
		Shutdown: func(ctx context.Context) error {
			if shutDown.Load() { // the application waits for its requests as long as it likes, and its hooks run once
				return nil
			}
			return c.ShutdownHTTP(ctx, srv)
		},
	})
}
