package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/examples/internal/web"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

// A server holds the settings and the state of "kvd serve".
type server struct {
	dir           string // data directory
	listen        string
	url           string // URL of the API
	cert, key     string // PEM files; empty for plain HTTP
	keyFiles      []string
	keys          []archive.PublicKey
	tls           *tls.Config // nil for plain HTTP
	allowUnsigned bool
	restart       string // one of restarts
	supervised    bool
	irreversible  bool

	minHealthy, memberTimeout time.Duration
	startLimit                int
	startTime, confirmTimeout time.Duration
	skipChecks                []string

	format int            // the data format that this version writes
	copies *datacopy.Data // copies of the data, for rollbacks

	logging    web.Logging
	monitoring web.Monitoring
	releases   web.Releases
	ended      func(context.Context, upgrade.Ending) error

	log    hclog.Logger
	faults *faults.Injector
	auth   *web.Accounts
	record *tracking.File // upgrade record; its lock also protects the data
	store  *store
}

func serveCommand() *cobra.Command {
	s := &server{}
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Serve keys and values, and the upgrade API",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return s.logging.Serve(cmd, "kvd", func(log hclog.Logger) error {
				s.log = log
				return s.serve(cmd.Context())
			})
		},
	}

	flags := cmd.Flags()
	flags.StringVar(&s.dir, "data", "kvd-data", "directory for all data; made if it is not there")
	flags.StringVar(&s.listen, "listen", "127.0.0.1:8092", "address to listen on")
	flags.StringVar(&s.cert, "tls-cert", "", "PEM file with the certificate; plain HTTP without")
	flags.StringVar(&s.key, "tls-key", "", "PEM file with the private key")

	// Which releases are accepted, and how they are started.
	flags.StringArrayVar(&s.keyFiles, "upgrade-key", nil, "minisign public key that may sign upgrades (repeatable)")
	flags.BoolVar(&s.allowUnsigned, "allow-unsigned", false, "take upgrades that nobody signed; for trials only")
	flags.StringVar(&s.restart, "restart", restarts[0], "how a new version is started: "+strings.Join(restarts, ", "))
	flags.BoolVar(&s.supervised, "supervised", false,
		"something starts the server again whenever it ends, and follows to the next process of it")

	// The limits and checks of an upgrade.
	flags.DurationVar(&s.minHealthy, "min-healthy", 0, "time for which a new version must be well (default 10s)")
	flags.DurationVar(&s.memberTimeout, "member-timeout", 0, "time that an upgrade may take in all (default 1h)")
	flags.IntVar(&s.startLimit, "start-limit", 0, "crashes allowed before the old version comes back (default 3)")
	flags.DurationVar(&s.startTime, "start-time", 0, "time for which a start must last (default 1m)")
	flags.DurationVar(&s.confirmTimeout, "confirm-timeout", 0,
		"time in which a new version must become healthy, or it is rolled back "+
			"(default ten times what this version took, at least two minutes, at most half of --member-timeout)")
	flags.StringArrayVar(&s.skipChecks, "skip-check", nil,
		`check that upgrades go on without, as of "kvd upgrade check" (repeatable)`)
	flags.BoolVar(&s.irreversible, "no-way-back", false,
		"keep no copy of the data for the old version, and do not put it back once their format has changed")

	s.releases.Flags(flags)
	s.monitoring.Flags(flags)
	s.logging.Flags(flags)
	return cmd
}

// serve runs the server until ctx is done or it replaces itself.
func (s *server) serve(ctx context.Context) (err error) {
	// Only tests and the demo set a fault. Without one, the calls of s.faults do nothing.
	s.faults, err = faults.New(spoilt, s.log.Error)
	if err != nil {
		return err
	}
	if err := s.faults.Begin(); err != nil {
		return err
	}

	// Boot may roll back to the previous binary, so it comes before the data is opened.
	id := s.faults.Identity(identity())
	self := &httpserver.Server{Config: httpserver.Config{
		Product: id.Product,
		Version: id.Version,
		Serving: s.faults.Serving,
	}}
	self.Upgrade.Logger = s.log
	if err := self.Boot(); err != nil {
		return err
	}
	defer self.Started.AskedToEndBy(ctx)() // a stop by signal does not count as a failed start
	if err := s.faults.Booted(ctx); err != nil {
		return err
	}

	if err := s.open(ctx, self.Started); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.store.close()) }()
	if err := s.faults.Opened(ctx, s.dataPath()); err != nil {
		return err
	}

	listener, err := self.Sockets.Listen(ctx, "tcp", s.listen)
	if err != nil {
		return err
	}
	defer listener.Close()
	s.url = s.scheme() + "://" + listener.Addr().String()
	if err := web.Announce(s.dir, s.cert, s.url); err != nil {
		return err
	}

	mux := s.routes(self)
	s.wire(self, mux)
	s.faults.Attach(&self.Upgrade)

	srv := &http.Server{
		Handler:           mux,
		TLSConfig:         s.tls,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       8 * time.Second,
		IdleTimeout:       2 * time.Minute,
		ErrorLog:          s.log.StandardLogger(nil),
	}
	if s.tls != nil {
		return self.ServeTLS(ctx, srv, listener, "", "") // TLSConfig has the certificate
	}
	return self.Serve(ctx, srv, listener)
}

// routes returns the server's own routes: its API and its metrics.
func (s *server) routes(self *httpserver.Server) *http.ServeMux {
	mux := http.NewServeMux()

	keys := &api{store: s.store, auth: s.auth, boot: self.Started.BootID, since: self.Started.At}
	keys.mount(mux)

	common := &web.API{Accounts: s.auth, Realm: "kvd"}
	common.Metrics(mux, self, s.cert, s.key)
	return mux
}

// settings validates the flags, and loads the release keys and the certificate.
func (s *server) settings() (err error) {
	if err := web.CheckRestart(s.restart, restarts); err != nil {
		return err
	}
	s.listen = strings.TrimSpace(s.listen)
	if err := web.CheckAddress(s.listen); err != nil {
		return fmt.Errorf("--listen: %w", err)
	}

	if (s.cert == "") != (s.key == "") {
		return errors.New("--tls-cert and --tls-key go together")
	}
	s.tls, err = web.Certificate(s.cert, s.key)
	if err != nil {
		return err
	}

	s.keys, err = web.Keys(s.keyFiles, s.log)
	if err != nil {
		return err
	}
	s.ended, err = s.monitoring.Ended()
	if err != nil {
		return err
	}

	if len(s.keys) == 0 && !s.allowUnsigned {
		return errors.New("no --upgrade-key: this server could never be upgraded; " +
			`make one with "kvd upgrade keygen", or say --allow-unsigned`)
	}
	return nil
}

// startable returns the hook that reads settings and users again, as the next start will.
func (s *server) startable() func(context.Context) error {
	flags := *s
	return func(context.Context) error {
		next := flags // settings changes its receiver, so each call needs a copy
		return errors.Join(next.settings(), web.CheckUsers(next.dir))
	}
}

// open reads the settings, the record and the data.
func (s *server) open(ctx context.Context, started *upgrade.Started) (err error) {
	if err := s.settings(); err != nil {
		return web.UsageError(err)
	}

	s.dir, err = filepath.Abs(s.dir)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}

	s.auth, err = web.Open(s.dir)
	if err != nil {
		return err
	}
	s.record, err = tracking.NewFile(filepath.Join(s.dir, "upgrade.json"))
	if err != nil {
		return err
	}
	return s.openData(ctx, started)
}

func (s *server) scheme() string {
	if s.cert != "" {
		return "https"
	}
	return "http"
}

// stop is the Stop hook. It closes the store after the drain, just before the binary is replaced.
func (s *server) stop(context.Context) error {
	s.faults.Stop()
	return s.store.close()
}

// ready is the Ready hook. It returns nil if the server answers a request to its own API.
func (s *server) ready(ctx context.Context) error {
	if err := s.faults.Ready(); err != nil {
		return err
	}
	return s.auth.Ping(ctx, s.url)
}
