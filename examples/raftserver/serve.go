package main

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/examples/internal/web"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A server holds the settings and the state of "raftkvd serve".
type server struct {
	id            string
	dir           string // data directory
	listen        string // for clients
	listenPeers   string // for the other members
	memberTexts   []string
	cert, key, ca string // PEM files
	keyFiles      []string
	allowUnsigned bool
	restart       string // one of restarts
	supervised    bool

	minHealthy, memberTimeout, restartLease time.Duration
	startLimit                              int
	startTime, confirmTimeout               time.Duration

	logging    web.Logging
	monitoring web.Monitoring
	releases   web.Releases
	ended      func(context.Context, upgrade.Ending) error

	log     hclog.Logger
	faults  *faults.Injector
	keys    []archive.PublicKey
	auth    *web.Accounts
	tls     *tls.Config // this member's certificate and the members' CA
	members members
	url     string // advertised URL of the API
	machine *machine
	node    *raftnode.Node
	http    *http.Server
}

// serveHelp explains how to start a cluster manually.
const serveHelp = `Be a member: serve keys and values, and upgrades of this program.

Every member has a directory of its own, with its certificate, its data and a copy
of the program, which it replaces. These commands make those of m1, m2 and m3 in the
directory where they are typed:

  umask 077
  openssl rand -hex 32 > token.key
  echo "admin:$(openssl rand -hex 12)" > users
  openssl req -x509 -newkey rsa:3072 -nodes -days 3650 -subj /CN=raftkvd -keyout ca.key -out ca.pem
  for m in m1 m2 m3; do
      mkdir -p $m/raftkvd-data
      cp token.key users $m/raftkvd-data/
      openssl req -newkey rsa:3072 -nodes -subj /CN=$m -keyout $m/key.pem -out $m/csr.pem
      printf '%s\n' subjectAltName=URI:leaderlast:member:$m,IP:127.0.0.1 extendedKeyUsage=serverAuth,clientAuth > $m/ext
      openssl x509 -req -in $m/csr.pem -CA ca.pem -CAkey ca.key -CAcreateserial -days 365 -extfile $m/ext -out $m/cert.pem
      cp ca.pem $m/
  done

Members know each other by the URI in their certificates. IP:127.0.0.1 is where
clients reach the member: with machines of their own, each has its own address there,
or its name (DNS:m1.example.com). The certificates hold for a year; the last openssl
command renews one. The files users and token.key are the same everywhere, so that
one login is good at every member.

Copy the program into each directory, and release.pub, which "upgrade keygen --out
release" makes. Then start each member in its directory. All are told of all
members, the same on each:

  cd m1 && ./raftkvd serve --id m1 --listen 127.0.0.1:9111 --listen-peers 127.0.0.1:9101 \
      --member m1=127.0.0.1:9101,https://127.0.0.1:9111 \
      --member m2=127.0.0.1:9102,https://127.0.0.1:9112 \
      --member m3=127.0.0.1:9103,https://127.0.0.1:9113 \
      --tls-ca ca.pem --tls-cert cert.pem --tls-key key.pem --upgrade-key release.pub

The commands below "upgrade" look into the data directory raftkvd-data for where
the members are and how to log in; RAFTKVD_DATA names another one.`

func serveCommand() *cobra.Command {
	s := &server{}
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Be a member: serve keys and values, and the upgrade API",
		Long:  serveHelp,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return s.logging.Serve(cmd, s.id, func(log hclog.Logger) error {
				s.log = log
				return s.serve(cmd.Context())
			})
		},
	}

	flags := cmd.Flags()
	flags.StringVar(&s.id, "id", "", "name of this member, in its certificate too")
	flags.StringVar(&s.dir, "data", "raftkvd-data", "directory for all data; made if it is not there")
	flags.StringVar(&s.listen, "listen", "127.0.0.1:8092", "address to listen on for clients")
	flags.StringVar(&s.listenPeers, "listen-peers", "127.0.0.1:8093", "address to listen on for the other members")
	flags.StringArrayVar(&s.memberTexts, "member", nil,
		"id=host:port,url: where a member listens for members, and where its API is "+
			"(repeat it for all; ,later after one that joins by itself when it is started)")
	flags.StringVar(&s.cert, "tls-cert", "", "PEM file with the certificate of this member")
	flags.StringVar(&s.key, "tls-key", "", "PEM file with its private key")
	flags.StringVar(&s.ca, "tls-ca", "", "PEM file with the certificate that signs those of the members")

	// Which releases are accepted, and how they are started.
	flags.StringArrayVar(&s.keyFiles, "upgrade-key", nil, "minisign public key that may sign upgrades (repeatable)")
	flags.BoolVar(&s.allowUnsigned, "allow-unsigned", false, "take upgrades that nobody signed; for trials only")
	flags.StringVar(&s.restart, "restart", restarts[0], "how a new version is started: "+strings.Join(restarts, ", "))
	flags.BoolVar(&s.supervised, "supervised", false, "something starts the server again whenever it ends")

	// The limits of an upgrade.
	flags.DurationVar(&s.minHealthy, "min-healthy", 0, "time for which a new version must be well (default 10s)")
	flags.DurationVar(&s.memberTimeout, "member-timeout", 0,
		"time that one member may take for its part of an upgrade (default 1h)")
	flags.DurationVar(&s.restartLease, "restart-lease", 0,
		"time for which the permission to restart holds (default 30s)")
	flags.IntVar(&s.startLimit, "start-limit", 0, "crashes allowed before the old version comes back (default 3)")
	flags.DurationVar(&s.startTime, "start-time", 0,
		"time that a start must last, else it counts as a crash (default 1m)")
	flags.DurationVar(&s.confirmTimeout, "confirm-timeout", 0,
		"time in which a new version must become healthy, or it is rolled back "+
			"(default ten times what this version took, at least two minutes, at most half of --member-timeout)")

	s.releases.Flags(flags)
	s.monitoring.Flags(flags)
	s.logging.Flags(flags)
	return cmd
}

// serve runs the member until ctx is done or it replaces itself.
func (s *server) serve(ctx context.Context) (err error) {
	// Only tests and the demo set a fault. Without one, the calls of s.faults do nothing.
	s.faults, err = faults.New(spoilt, s.log.Error)
	if err != nil {
		return err
	}
	if err := s.faults.Begin(); err != nil {
		return err
	}

	// Boot may roll back to the previous binary, so it comes before any data is opened.
	started, err := upgrade.Boot(s.faults.Identity(identity()))
	if err != nil {
		s.log.Warn("the server is serving, but cannot upgrade itself", "error", err)
	}
	defer started.AskedToEndBy(ctx)() // a stop by signal does not count as a failed start
	if err := s.faults.Booted(ctx); err != nil {
		return err
	}

	if err := s.open(); err != nil {
		return err
	}
	sockets, err := restart.New(restart.Config{AcceptWhenReady: true, Logger: s.log})
	if err != nil {
		return err
	}
	clients, err := sockets.Listen(ctx, "tcp", s.listen)
	if err != nil {
		return err
	}
	defer clients.Close()

	if err := s.faults.Opened(ctx, filepath.Join(s.dir, "raft", "raft.db")); err != nil {
		return err
	}
	mux := http.NewServeMux()
	peers := http.NewServeMux()
	if err := s.join(ctx, sockets, peers); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	s.faults.Joined(func() bool { return s.node.Raft().State() == raft.Leader })

	keys := &api{server: s, boot: started.BootID, since: started.At}
	keys.mount(mux)
	s.http = s.newHTTPServer(mux)

	orchestrator, err := s.newOrchestrator(started, sockets)
	if err != nil {
		return err
	}
	if err := s.mountUpgrades(mux, peers, orchestrator, sockets); err != nil {
		return err
	}
	go snapshotForTest(s.node.Raft())
	common := &web.API{Accounts: s.auth, Realm: product}
	common.Metrics(mux, orchestrator, s.cert, s.key)

	if err := sockets.Attach(s.http); err != nil {
		return err
	}
	serveClients := func() error { return s.http.ServeTLS(clients, "", "") } // TLSConfig has the certificate
	serving := func() error { return s.beginServing(ctx, sockets) }
	return web.Serve(ctx, s.http, serveClients, orchestrator.Run, serving)
}

// newHTTPServer returns the server for clients.
func (s *server) newHTTPServer(handler http.Handler) *http.Server {
	// The node follows the renewal of the certificate. It is open before the first client is accepted.
	certificate := func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) { return s.node.GetCertificate(hello) }

	return &http.Server{
		Handler:           handler,
		TLSConfig:         &tls.Config{GetCertificate: certificate, MinVersion: tls.VersionTLS12},
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       8 * time.Second,
		IdleTimeout:       2 * time.Minute,
		ErrorLog:          s.log.StandardLogger(nil),
	}
}

// beginServing publishes the members' URLs for the commands, lets clients in, and joins the cluster if necessary.
func (s *server) beginServing(ctx context.Context, sockets *restart.Sockets) error {
	if err := s.faults.Serving(); err != nil {
		return err
	}
	if err := web.Announce(s.dir, s.ca, s.members.urls(s.id)...); err != nil {
		return err
	}
	if err := sockets.Ready(); err != nil {
		return err
	}

	go s.joinIfNew(ctx)
	s.log.Info("serving", "url", s.url, "version", version, "pid", os.Getpid())
	return nil
}

// open validates the settings, creates the data directory and loads the accounts.
func (s *server) open() (err error) {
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
	return err
}

// stop closes the raft node when the process exits. An upgrade calls the node's Close directly, as its Stop hook.
func (s *server) stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return s.node.Close(ctx)
}

// ready is the Ready hook. It returns nil if the server answers a request to its own API.
func (s *server) ready(ctx context.Context) error {
	if err := s.faults.Ready(); err != nil {
		return err
	}
	return s.auth.Ping(ctx, s.url)
}

// allow authorizes upgrade requests on the client port, where the routes between members are forbidden.
func (s *server) allow(r *http.Request, right httpapi.Right) error {
	if right == httpapi.RightPeer {
		return errors.New("this route is only for members, on their own port")
	}
	return s.auth.May(r, right)
}

// membersOnly authorizes upgrade requests on the members' port, and allows only the routes between members. Mutual TLS
// has already authenticated the caller.
func membersOnly(_ *http.Request, right httpapi.Right) error {
	if right != httpapi.RightPeer {
		return errors.New("this route is not available between members")
	}
	return nil
}
