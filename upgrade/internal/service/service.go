package service

import (
	"context"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/restart"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A Service is the state of a process that replaces its own program. The zero value has not
// booted.
type Service struct {
	booted         *bootSettings                        // from Boot on
	data           *datacopy.Data                       // likewise, if there are any
	meter          atomic.Pointer[traffic.Meter]        // from Boot on
	engine         atomic.Pointer[upgrade.Orchestrator] // once it serves
	peers          atomic.Pointer[httpapi.Handler]      // likewise
	accepted       atomic.Bool                          // the trial of this binary is over
	hasHealthRoute atomic.Bool                          // the application has a route for a load balancer
	restarts       restarts
	warning        warning

	mu           sync.Mutex
	starting     bool
	peerServer   *http.Server // nil without ServePeers; does not change once starting is set
	peerListener net.Listener // of peerServer
}

// bootSettings are those that only Boot reads, as far as they can be compared.
type bootSettings struct {
	data                                    string
	lameDuck, drainBound, quiet, closeAfter time.Duration
	cutRequests, keepChildren               bool
}

func (c *Config) bootSettings() bootSettings {
	r := c.Restart
	return bootSettings{c.Data.Path, r.LameDuck, r.DrainBound, r.Quiet, r.CloseAfter, r.CutRequests, r.KeepChildren}
}

// Begin is the first line of main. It does not return if this process is a probe, a watchdog or
// a command of the operator.
func (c *Config) Begin() {
	c.cleanEnv()
	guard.AnswerProbe(guard.Identity(c.identity()), c.probeSettings, decide.Features()...)
	upgrade.Probe(c.identity())
	if len(os.Args) > 1 && os.Args[1] == "upgrade" {
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		code := upgradecmd.Execute(ctx, c.rootCommand())
		stop()
		os.Exit(code)
	}
}

// cleanEnv applies that setting before the engine does: Begin and Boot may roll back.
func (c *Config) cleanEnv() {
	if c.Upgrade.CleanEnv {
		startup.Clean()
	}
}

// Boot reads the journal, which may roll back, prepares the data and takes the sockets over.
func (s *Service) Boot(c *Config) error {
	if c.Product == "" || c.Version == "" {
		return c.errorf("Config.Product and Config.Version are required: archives name the product they are for")
	}
	if c.Upgrade.Logger == nil {
		c.Upgrade.Logger = hclog.Default().Named("upgrade")
	}
	c.cleanEnv()
	var err error
	if c.Started, err = upgrade.Boot(c.identity()); err != nil {
		cutoff.Log(c.Upgrade.Logger).Warn("the server is serving, but cannot upgrade itself", "error", err)
	}
	c.Started.InFleet(c.Fleet)
	if err := s.prepareData(c); err != nil {
		return c.errorf("%w", err)
	}
	sockets := c.Restart
	sockets.AcceptWhenReady = true // Run says when
	if sockets.Logger == nil {
		sockets.Logger = c.Upgrade.Logger
	}
	if c.Sockets, err = restart.New(sockets); err != nil {
		return c.errorf("%w", err)
	}
	s.meter.Store(c.Sockets.Exec().Traffic)
	c.Started.LeavesBy(c.Sockets.Exec()) // the application may open its data now
	booted := c.bootSettings()
	s.booted = &booted
	return nil
}

// prepareData copies the application's data, or restores them, if it has named them.
func (s *Service) prepareData(c *Config) error {
	data := c.Data
	if data.Path == "" {
		return nil
	}
	data.Version = c.Version
	dir := Absolute(c.dir()) // it may be among the data, or be their directory
	data.Skip = append(slices.Clip(data.Skip), dir, filepath.Join(dir, archivesName), filepath.Join(dir, recordName),
		filepath.Join(dir, feedName))
	if data.Logger == nil {
		data.Logger = c.Upgrade.Logger
	}
	s.data = datacopy.New(data)
	return s.data.Prepare(c.Started)
}

// Peers answers the requests of other members, once this one serves.
func (s *Service) Peers() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		traffic.Ignore(r.Context())
		if peers := s.peers.Load(); peers != nil {
			peers.ServeHTTP(w, r)
			return
		}
		http.Error(w, "this member is just starting", http.StatusServiceUnavailable)
	})
}

// Request is that of the Sockets. Before Boot it counts nothing.
func (s *Service) Request(name string) (done func(error)) { return s.meter.Load().Request(name) }

// Orchestrator returns the engine; nil until the server is about to serve.
func (s *Service) Orchestrator() *upgrade.Orchestrator { return s.engine.Load() }

// Snapshot is that of the engine. Until there is one, it has only product and version.
func (s *Service) Snapshot(product, version string) upgrade.Snapshot {
	if o := s.engine.Load(); o != nil {
		return o.Snapshot()
	}
	return upgrade.Snapshot{Product: product, Version: version}
}
