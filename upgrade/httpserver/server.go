package httpserver

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/restart"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A Server is a process that serves HTTP and replaces its own program. You may change its
// Config until you call ListenAndServe or Serve.
type Server struct {
	Config

	Started *upgrade.Started // from Boot on
	Sockets *restart.Sockets // from Boot on: what listens by its Listen lives on

	data     *datacopy.Data                       // from Boot on, if there are any
	engine   atomic.Pointer[upgrade.Orchestrator] // once it serves
	peers    atomic.Pointer[httpapi.Handler]      // likewise
	restarts restarts
}

// Peers answers what the other members of a cluster ask of this one for upgrades, and
// nothing else. Serve it on a port that only members reach. Also set Cluster, Tracking
// and PeerClient of Upgrade.
func (s *Server) Peers() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if peers := s.peers.Load(); peers != nil {
			peers.ServeHTTP(w, r)
			return
		}
		http.Error(w, "this member is just starting", http.StatusServiceUnavailable)
	})
}

// Snapshot returns what this process knows of upgrades, for package metrics: see
// [upgrade.Orchestrator.Snapshot]. Before the server serves, it has only product and
// version.
func (s *Server) Snapshot() upgrade.Snapshot {
	if o := s.engine.Load(); o != nil {
		return o.Snapshot()
	}
	return upgrade.Snapshot{Product: s.Product, Version: s.Version}
}

// New must be the first line of main. It records how the process was started: see
// [upgrade.Probe]. In two cases it does not return, but ends the
// process: if the old program has started this one to ask for its version, and if the
// program was started as "PROGRAM upgrade ...", which is a command of the operator.
//
// If your program has a command "upgrade" of its own, mount Command instead, and call
// [upgrade.Probe] in place of New.
func New(c Config) *Server {
	s := &Server{Config: c}
	s.cleanEnv()
	upgrade.Probe(c.identity())
	if len(os.Args) > 1 && os.Args[1] == "upgrade" {
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		code := upgradecmd.Execute(ctx, s.program())
		stop()
		os.Exit(code)
	}
	return s
}

// cleanEnv applies that setting before the engine does: New and Boot may put the previous
// program back.
func (s *Server) cleanEnv() {
	if s.Upgrade.CleanEnv {
		startup.Clean()
	}
}

// Boot must be called before you open anything that the next program, or the previous
// one, opens too. If this program is no good, the previous one is put back here. After
// Boot, Started tells which version ran before. ListenAndServe and Serve call Boot if you
// have not.
func (s *Server) Boot() error {
	if s.Product == "" || s.Version == "" {
		return errNoProduct
	}
	if s.Upgrade.Logger == nil {
		s.Upgrade.Logger = hclog.Default().Named("upgrade")
	}
	s.cleanEnv()
	var err error
	if s.Started, err = upgrade.Boot(s.identity()); err != nil {
		s.Upgrade.Logger.Warn("serves, but cannot upgrade itself", "error", err)
	}
	if err := s.prepareData(); err != nil {
		return fmt.Errorf("httpserver: %w", err)
	}
	sockets := s.Restart
	sockets.AcceptWhenReady = true // run says when
	if sockets.Logger == nil {
		sockets.Logger = s.Upgrade.Logger
	}
	if s.Sockets, err = restart.New(sockets); err != nil {
		return fmt.Errorf("httpserver: %w", err)
	}
	s.Started.LeavesBy(s.Sockets.Exec()) // the host may open its data now
	return nil
}

// prepareData copies the data of the host, or takes them back, if it has named them.
func (s *Server) prepareData() error {
	data := s.Data
	if data.Path == "" {
		return nil
	}
	data.Version = s.Version
	dir := absolute(s.dir()) // it may be among the data, or be their directory
	data.Skip = append(slices.Clip(data.Skip), dir, filepath.Join(dir, archivesName), filepath.Join(dir, recordName))
	if data.Logger == nil {
		data.Logger = s.Upgrade.Logger
	}
	s.data = datacopy.New(data)
	return s.data.Prepare(s.Started)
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
	if err := s.booted(); err != nil {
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
	if err := s.booted(); err != nil {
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
		cert, key := absolute(certFile), absolute(keyFile)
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

func (s *Server) booted() error {
	if s.Sockets != nil {
		return nil
	}
	return s.Boot()
}

// serve serves srv by accept. reads repeat what the caller has read from files.
func (s *Server) serve(ctx context.Context, srv *http.Server, accept func() error, url string, reads ...func() error) error {
	if err := s.booted(); err != nil {
		return err
	}
	defer s.Started.AskedToEndBy(ctx)()
	dir := absolute(s.dir())
	if err := s.makeDir(dir); err != nil {
		return err
	}
	c, err := s.complete(url, dir)
	if err != nil {
		return err
	}
	s.reread(&c, dir, reads)
	s.restarts.track(&c)
	o, err := upgrade.New(c)
	if err != nil {
		return err
	}
	r := running{s: s, engine: o, public: srv, accept: accept}
	if !s.NoSocket {
		if r.commands, err = s.commandSocket(o, dir); err != nil {
			return err
		}
		r.commands.listen(ctx)
	}
	s.catchUp(ctx, c.Cluster) // before members are answered: they would take this one for ready
	s.engine.Store(o)
	if err := s.mount(srv, o); err != nil {
		return err
	}
	if err := s.Sockets.Attach(srv); err != nil {
		return fmt.Errorf("httpserver: %w", err)
	}
	return r.run(ctx, func() error {
		s.Upgrade.Logger.Info("serving", "url", url, "version", s.Version, "pid", os.Getpid(), "upgrades", dir)
		if s.Serving == nil {
			return nil
		}
		return s.Serving()
	})
}

// catchUp waits until this member has what the others have. The port is open by then, and
// clients wait in its queue: a member that joins by a request to this one is not refused.
func (s *Server) catchUp(ctx context.Context, members cluster.Membership) {
	most := cmp.Or(s.SyncTimeout, syncTimeout)
	if most < 0 {
		return
	}
	limit, cancel := context.WithTimeoutCause(ctx, most, fmt.Errorf("not within %v", most))
	defer cancel()
	if err := members.Sync(limit); err != nil && ctx.Err() == nil {
		s.Upgrade.Logger.Warn("serves what it has, and may be behind the other members", "because", err)
	}
}

const syncTimeout = 10 * time.Second
