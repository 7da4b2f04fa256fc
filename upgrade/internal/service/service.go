package service

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/secret"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/barrier"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/restart"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A Service holds the state of a self-upgrading process. The zero value is ready for Boot.
type Service struct {
	booted         *bootSettings                        // set by Boot
	data           *datacopy.Data                       // set by Boot, if Config.Data names any
	meter          atomic.Pointer[traffic.Meter]        // set by Boot
	engine         atomic.Pointer[upgrade.Orchestrator] // set when the server is about to serve
	peers          atomic.Pointer[httpapi.Handler]      // set when the server is about to serve
	accepted       atomic.Bool                          // the trial of this binary is over
	hasHealthRoute atomic.Bool                          // the application has a route for a load balancer
	servesBehind   atomic.Bool                          // the application has set SyncTimeout, after which its local state counts as healthy
	restarts       restarts
	warning        warning

	mu           sync.Mutex
	starting     bool
	peerServer   *http.Server // nil without ServePeers; does not change once starting is set
	peerListener net.Listener // the listener of peerServer
}

// bootSettings are the comparable settings that only Boot reads. Run warns if they have changed since.
type bootSettings struct {
	data                                    string
	lameDuck, drainBound, quiet, closeAfter time.Duration
	cutRequests, keepChildren               bool
}

// bootSettings returns the settings that only Boot reads, so that Run can warn if the application changed them too
// late.
func (c *Config) bootSettings() bootSettings {
	return bootSettings{
		data:         c.Data.Path,
		lameDuck:     c.Restart.LameDuck,
		drainBound:   c.Restart.DrainBound,
		quiet:        c.Restart.Quiet,
		closeAfter:   c.Restart.CloseAfter,
		cutRequests:  c.Restart.CutRequests,
		keepChildren: c.Restart.KeepChildren,
	}
}

// Begin does the work of the first line of main. If this process was started as a probe, a watchdog or an operator's
// command, it performs that role and does not return.
func (c *Config) Begin() {
	c.cleanEnv()
	guard.AnswerProbe(guard.Identity(c.identity()), c.probeSettings, features.OfBinaries()...)
	upgrade.Probe(c.identity())
	if len(os.Args) > 1 && os.Args[1] == "upgrade" {
		os.Exit(upgradecmd.Execute(context.Background(), c.rootCommand())) // the commands handle signals themselves
	}
}

// cleanEnv applies Upgrade.CleanEnv, which makes later restarts use the server's original environment. It does so
// before the engine exists, because Begin and Boot may already roll back.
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
	if secret.IsKey(c.dir()) {
		return c.errorf("Config.Dir and %s name a directory: %w", c.dirVariable(), secret.ErrKey)
	}

	if c.Upgrade.Logger == nil {
		c.Upgrade.Logger = hclog.Default().Named("upgrade")
	}
	c.cleanEnv()

	// The barrier in the upgrade directory keeps a binary from starting on data that it cannot use. Prefer the barrier
	// that the old process has passed on, and pass it on in turn.
	dataBarrier := cmp.Or(barrier.Take(), barrier.Barrier{Dir: Absolute(c.dir())})
	dataBarrier.Pass()

	// upgrade.Boot does not return if it rolls back.
	var err error
	c.Started, err = upgrade.Boot(c.identity())
	if err != nil {
		cutoff.Log(c.Upgrade.Logger).Warn("the server is serving, but cannot upgrade itself", "error", err)
	}
	if err := dataBarrier.Admit(context.Background(), c.Version, c.Started.Program.Digest); err != nil {
		return c.errorf("%w", err)
	}

	c.Started.InFleet(c.Fleet)
	if err := s.prepareData(c); err != nil {
		return c.errorf("%w", err)
	}

	// Take the sockets over from the previous binary.
	socketConfig := c.Restart
	socketConfig.AcceptWhenReady = true // Run calls Ready
	if socketConfig.Logger == nil {
		socketConfig.Logger = c.Upgrade.Logger
	}
	c.Sockets, err = restart.New(socketConfig)
	if err != nil {
		return c.errorf("%w", err)
	}
	s.meter.Store(c.Sockets.Exec().Traffic)

	// The application may open its data next, and hang. An automatic rollback in that time needs a restart method.
	c.Started.LeavesBy(c.Sockets.Exec())

	booted := c.bootSettings()
	s.booted = &booted
	return nil
}

// prepareData copies the application's data before a new binary's trial, or checks and if necessary restores it after a
// rollback. It does nothing without Config.Data, and excludes the library's own files.
func (s *Service) prepareData(c *Config) error {
	data := c.Data
	if data.Path == "" {
		return nil
	}

	data.Version = c.Version
	dir := Absolute(c.dir()) // it may be inside the data directory, or be that directory
	data.Skip = append(slices.Clip(data.Skip), dir, filepath.Join(dir, archivesName), filepath.Join(dir, recordName),
		filepath.Join(dir, feedName))
	if data.Logger == nil {
		data.Logger = c.Upgrade.Logger
	}

	s.data = datacopy.New(data)
	return s.data.Prepare(c.Started)
}

// Peers returns the handler for requests from other members. It responds with 503 until this member serves.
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

// Request reports a request or job to canary analysis, which compares a new binary's results with those of the previous
// one. Call done with the result. Before Boot it counts nothing.
func (s *Service) Request(name string) (done func(error)) { return s.meter.Load().Request(name) }

// Orchestrator returns the engine; nil until the server is about to serve.
func (s *Service) Orchestrator() *upgrade.Orchestrator { return s.engine.Load() }

// Snapshot returns the engine's snapshot, or only product and version until the engine exists.
func (s *Service) Snapshot(product, version string) upgrade.Snapshot {
	if o := s.engine.Load(); o != nil {
		return o.Snapshot()
	}
	return upgrade.Snapshot{Product: product, Version: version}
}
