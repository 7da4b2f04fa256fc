package service

import (
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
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

	log                  currentLogger // set by Boot, and again by Run
	caughtUp             bool          // CatchUp was called with a Fleet
	caughtUpWithoutFleet bool          // CatchUp was called while Config.Fleet was nil

	refusesOutdated atomic.Bool              // the application has called RefuseOutdated
	dataGate        atomic.Pointer[dataGate] // set when the server is about to serve

	mu           sync.Mutex
	starting     bool
	peerServer   *http.Server // nil without ServePeers; does not change once starting is set
	peerListener net.Listener // the listener of peerServer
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
