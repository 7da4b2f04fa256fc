package service

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/oldproc"
)

// errShutDown is the cause with which Run stops if the application has shut down one of its servers.
var errShutDown = errors.New("the server was shut down")

// An App describes the application's servers to Run.
type App struct {
	URL     string         // where operators reach the server; may be ""
	Rereads []func() error // reread the caller's startup files, to check the next start

	// Mount is called once the engine exists, before any client is accepted. It may be nil.
	Mount func(*upgrade.Orchestrator) error

	// IsLibraryRoute recognizes requests for the routes that Mount has added. It may be nil.
	IsLibraryRoute func(*http.Request) bool

	// Servers run concurrently. A result of nil or http.ErrServerClosed means that the application shut the server
	// down.
	Servers []func() error

	// Shutdown stops the servers before the process exits. Abort, which may be nil, is called instead if Run fails
	// before it has started them.
	Shutdown, Abort func(context.Context) error

	// StopServers stops the servers in the old process of a hand-over: see linger.Hooks. It may be nil.
	StopServers func(context.Context)

	// BeforeDeferred is called before a restart runs the deferred calls of main. It may be nil.
	BeforeDeferred func()
}

// running holds the state of one call of Service.Run.
type running struct {
	*Service
	c        *Config
	app      App
	dir      string
	o        *upgrade.Orchestrator
	commands *commandSocket // nil with NoSocket
	warmUp   warmUp

	hold func(context.Context) // returns when clients may be accepted; nil if they need not wait
}

// Run runs the engine and the servers of app until ctx is done, which counts as a requested shutdown, or until one of
// the servers returns. Boot must have been called. Run does not return once a restart has run the deferred calls of main.
func (s *Service) Run(ctx context.Context, c *Config, app App) error {
	return c.Deferred.Park(func() error {
		ctx, release := c.Deferred.Shield(ctx)
		defer release()
		return s.run(ctx, c, app)
	})
}

func (s *Service) run(ctx context.Context, c *Config, app App) error {
	s.Starting()
	if s.peerServer != nil {
		defer s.peerServer.Close() // members repeat their requests, and resume downloads elsewhere
	}
	c.Upgrade.Logger = cutoff.Log(c.Upgrade.Logger)
	stopWatching := c.Started.AskedToEndBy(ctx)
	defer stopWatching()

	s.applyLateSettings(c)

	run := &running{Service: s, c: c, app: app, dir: Absolute(c.dir())}
	if err := run.prepare(ctx); err != nil {
		return run.abort(ctx, err)
	}
	return run.serve(ctx)
}

// abort cleans up after prepare has failed with cause, and returns that together with any error of the application.
func (r *running) abort(ctx context.Context, cause error) error {
	if r.commands != nil {
		r.commands.Close() // ends the requests that it holds
	}
	if r.app.Abort == nil {
		return cause
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.c.ShutdownLimit())
	defer cancel()
	return errors.Join(cause, r.app.Abort(ctx))
}

// OnTrial reports whether this binary has yet to be accepted.
func (s *Service) OnTrial(c *Config) bool { return c.Started.UpgradedFrom != "" && !s.accepted.Load() }

// prepare creates the engine, the command socket and the API handlers. It does all the setup that can fail before the
// first client is accepted.
func (r *running) prepare(ctx context.Context) error {
	c := r.c
	r.connectDeferredCalls(ctx)
	engineConfig, err := r.engineConfig(c, r.app.URL, r.dir)
	if err != nil {
		return err
	}
	r.wrapHooks(&engineConfig)
	r.o, err = upgrade.New(engineConfig) // r.o, the Orchestrator, is the engine
	if err != nil {
		return err
	}

	if !c.NoSocket {
		if err := r.openCommandSocket(ctx, &engineConfig); err != nil {
			return err
		}
	}

	// A cluster member updates its replica first, because other members take it for ready once it serves them. A fleet
	// member has no replica.
	if engineConfig.Fleet == nil {
		r.hold = c.sync(ctx, engineConfig.Cluster)
	}

	// An application that sets SyncTimeout has chosen to count as healthy even while its replica is behind.
	r.servesBehind.Store(c.SyncTimeout != 0)
	r.engine.Store(r.o)
	r.dataGate.Store(&dataGate{started: c.Started, engine: r.o, holdUntil: time.Now().Add(holdWhileJoining)})

	peerAPI := c.APIConfig(r.o)
	peerAPI.Authorize = peersOnly
	peers, err := httpapi.New(peerAPI)
	if err != nil {
		return err
	}
	r.peers.Store(peers)

	if r.app.Mount != nil {
		if err := r.app.Mount(r.o); err != nil {
			return err
		}
	}
	if engineConfig.Fleet != nil {
		r.refuseOutdatedByDefault()
		r.holdWhileOutdated()
	}
	return nil
}

// wrapHooks extends the hooks in engine, so that the health route, the sockets and Run follow each restart. Each
// wrapper encloses the earlier ones.
func (r *running) wrapHooks(engine *upgrade.Config) {
	c := r.c
	c.addStartupChecks(engine, r.dir, r.app.Rereads)
	if r.hasHealthRoute.Load() {
		r.warnBeforeDrain(c, engine)
	}
	if engine.Stop != nil {
		engine.Stop = r.answerDuring(engine.Stop)
	}
	r.answerWhileDrained(engine)

	r.restarts.stopServers = r.app.StopServers
	r.restarts.signalledItself = c.Deferred.SignalledItself
	r.restarts.track(engine)

	r.noteAcceptanceOnConfirm(engine)

	r.warmUp.sockets = c.control()
	r.warmUp.accept = sync.OnceFunc(r.accept)
	r.warmUp.attach(engine)
}

// noteAcceptanceOnConfirm wraps the Confirm hook of engine, so that OnTrial learns of the end of the trial.
func (r *running) noteAcceptanceOnConfirm(engine *upgrade.Config) {
	confirm := engine.Restart.Confirm
	engine.Restart.Confirm = func() {
		r.accepted.Store(true)
		if confirm != nil {
			confirm()
		}
	}
}

// openCommandSocket sets r.commands, and listens on that socket.
func (r *running) openCommandSocket(ctx context.Context, engine *upgrade.Config) error {
	// A cluster member accepts commands while it waits for a quorum. In a hand-over, the old process takes them.
	early := r.c.Upgrade.Cluster != nil && !engine.Restart.Overlaps

	var err error
	r.commands, err = r.commandSocket(r.c, r.o, r.dir, early)
	if err != nil {
		return err
	}

	r.commands.quiet = engine.Disabled != nil
	r.commands.listen(ctx)
	if early {
		r.commands.accept()
	}
	return nil
}

// peersOnly is the Authorize function of the peer port. It permits only the routes for members.
func peersOnly(_ *http.Request, right httpapi.Right) error {
	if right != httpapi.RightPeer {
		return errors.New("this route is not available between members")
	}
	return nil
}

// serve runs the application's servers, the command socket and the engine, and then shuts them down. It does so when
// shutdownRequest is done, or when one of the servers returns.
func (r *running) serve(shutdownRequest context.Context) error {
	ctx, cancel := context.WithCancelCause(shutdownRequest)
	var commands sync.WaitGroup
	defer commands.Wait()
	defer cancel(nil)

	// Start serving. The first server that returns stops everything.
	for _, serve := range r.app.Servers {
		go func() {
			err := serve()
			cause := r.afterServer(ctx, err)
			if ctx.Err() == nil { // the engine is about to ask whether its end is intended
				_ = r.noteWhyServingEnded(shutdownRequest, cause)
			}
			cancel(cause)
		}()
	}
	if r.commands != nil {
		commands.Go(func() { r.commands.serve(ctx) })
	}
	if err := r.begin(ctx); err != nil {
		cancel(err)
	}

	// Run the engine until ctx is done, and then give the load balancer time to react.
	awaitLoadBalancer := r.warnAtShutdown(shutdownRequest)
	defer r.awaitOldProcesses()
	if err := r.o.Run(r.withWarning(ctx)); err != nil {
		return err
	}
	awaitLoadBalancer()

	errs := []error{r.noteWhyServingEnded(shutdownRequest, context.Cause(ctx))}

	// Shut the application's servers down, and the command socket last.
	shutdownCtx, stop := context.WithTimeout(context.WithoutCancel(ctx), r.c.ShutdownLimit())
	defer stop()
	endAnnouncement := r.c.control().AnnounceShutdown(shutdownCtx)
	defer endAnnouncement()
	errs = append(errs, r.app.Shutdown(shutdownCtx))
	commands.Wait()
	if r.commands != nil {
		errs = append(errs, r.c.ShutdownHTTP(shutdownCtx, r.commands.Server))
	}
	return errors.Join(errs...)
}

// noteWhyServingEnded returns cause, the reason why serving has ended, unless the end is intended: it was requested, or
// the application has shut one of its servers down. An intended end after the trial is recorded, so that a bake time
// does not count it as a crash.
func (r *running) noteWhyServingEnded(shutdownRequest context.Context, cause error) error {
	intended := shutdownRequest.Err() != nil || cause == errShutDown
	if !intended {
		return cause
	}
	if !r.OnTrial(r.c) {
		r.c.Started.AskedToEnd()
	}
	return nil
}

// awaitOldProcesses waits at shutdown for earlier server processes that are still finishing their work after a
// hand-over, and that the engine has asked to stop. It logs those that outlast the time limit.
func (r *running) awaitOldProcesses() {
	const stops = 20 * time.Second // ample for their stop functions
	limit := cmp.Or(r.c.Restart.DrainBound, limits.DefaultDrainBound) + stops
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()

	old := oldproc.Find(binfile.Program{Path: r.c.Started.Program.Path}, r.dir)
	for _, p := range old.Await(ctx, r.OnTrial(r.c)) {
		r.c.Upgrade.Logger.Warn("an old process has not stopped; kill it", "pid", p.PID, "version", p.Version)
	}
}

// begin starts accepting clients, unless the old process of a hand-over serves them while this one warms up. It calls
// the Serving hook in either case, because the warm-up may depend on it.
func (r *running) begin(ctx context.Context) error {
	r.acceptAfterHold(ctx, func() { r.warmUp.begin(ctx, r.c.Upgrade.Ready != nil, r.o.Healthy) })
	if r.c.Serving == nil {
		return nil
	}
	return r.c.Serving()
}

// accept starts accepting clients, and logs that the server is serving.
func (r *running) accept() {
	c := r.c
	if err := c.Sockets.Ready(); err != nil {
		c.Upgrade.Logger.Warn("cannot notify the service manager that the server is ready", "error", err)
	}
	facts := []any{"version", c.Version, "pid", os.Getpid(), "upgrades", r.dir}
	if r.app.URL != "" {
		facts = append([]any{"url", r.app.URL}, facts...)
	}
	c.Upgrade.Logger.Info("serving", facts...)
}

// afterServer converts err, the result of one of the application's servers, into the cause with which Run stops. During
// a restart it blocks until the restart is aborted or ctx is done.
func (r *running) afterServer(ctx context.Context, err error) error {
	r.restarts.serverEnded.Store(true)

	// The application may stop its servers as part of a restart, and Run must not return then.
	forRestart := r.c.IsDraining() // also in a trial pause, which no restart follows
	if aborted := r.restarts.aborted(); aborted != nil {
		forRestart = true
		select {
		case <-aborted:
		case <-ctx.Done():
		}
	}
	if forRestart && isCleanShutdown(err) {
		return r.c.errorf("the server was shut down for a restart that did not take place; start it again, " +
			"and call Shutdown in Upgrade.Stop, not before")
	}

	if isCleanShutdown(err) {
		return errShutDown
	}
	return r.c.errorf("serve: %w", err)
}

func isCleanShutdown(err error) bool { return err == nil || errors.Is(err, http.ErrServerClosed) }

// ShutdownHTTP shuts srv down, and cuts off the requests that outlast ctx.
func (c *Config) ShutdownHTTP(ctx context.Context, srv *http.Server) error {
	err := c.control().StopServer(ctx, srv.Shutdown)
	if errors.Is(err, context.DeadlineExceeded) {
		c.Upgrade.Logger.Warn("requests did not finish in time, and are cut off", "after", c.ShutdownLimit())
		return srv.Close()
	}
	return err
}

// WrapStopHook keeps the application's Stop hook from waiting for the handlers of aborted requests, in case it shuts
// its HTTP server down. Call it before anything is added to that hook.
func (c *Config) WrapStopHook() {
	if stop := c.Upgrade.Stop; stop != nil {
		c.Upgrade.Stop = func(ctx context.Context) error { return c.control().StopServer(ctx, stop) }
	}
}

// IsDraining reports whether the application has been notified of a drain or shutdown.
func (c *Config) IsDraining() bool {
	select {
	case <-c.control().Draining():
		return true
	default:
		return false
	}
}
