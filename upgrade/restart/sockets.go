package restart

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/supervisor"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/internal/wait"
)

// Defaults for the drain's time limits in [Config].
const (
	defaultLameDuck = 5 * time.Second
	defaultQuiet    = time.Second
)

// ErrDraining reports that a restart is already in progress. [Sockets.Drain] wraps it if another drain is running or
// has not been undone, and [Method.Restart] if another restart has begun. It is also the cause with which a drain
// cancels the context of an event stream: see [Config.CloseAfter].
var ErrDraining = errors.New("a restart is already in progress")

// A Config sets how long a restart may make clients wait, and which connections it may close. The zero value is ready
// for use.
type Config struct {
	// LameDuck limits the first phase of a drain, in which the server still accepts connections, but each response asks
	// its client to disconnect. The phase ends early when all clients have been asked. If zero, 5 s is used. A negative
	// value skips the phase.
	LameDuck time.Duration

	// DrainBound is how long a drain waits for requests in flight once accepting has paused, and so limits how long it
	// keeps new clients waiting. If zero, 10 s is used.
	DrainBound time.Duration

	// Quiet is how long a connection must have been silent before a drain considers it idle. If zero, 1 s is used. A
	// request that a client sends just as its idle connection is closed is lost. A longer Quiet makes this rarer, but
	// makes new clients wait longer.
	Quiet time.Duration

	// CutRequests lets a drain succeed although requests are still in flight after DrainBound. They continue until the
	// binary is replaced, and are then aborted and counted in [Report.Cut]. By default the drain is undone instead, and
	// its error lists them. A rollback always cuts them.
	CutRequests bool

	// CloseAfter sets how a restart treats long-lived connections: custom protocols, WebSockets and streams. A stream
	// is a GET with Accept: text/event-stream, or a flushed response of a streaming content type, such as
	// application/x-ndjson.
	//
	//   - If it is positive, they are closed that long after the application is notified. To notify it,
	//     [Sockets.Draining] is closed, the context of each event stream is cancelled, and the functions of
	//     [Sockets.AttachStop] are called. Any other request is closed only once it has also lasted DrainBound. New
	//     clients wait meanwhile, so CloseAfter must not exceed DrainBound.
	//   - With [Never], a drain waits for them to close, and fails after DrainBound. In a rollback the drain succeeds
	//     anyway, and the restart closes them.
	//   - If it is 0, a drain cancels the context of each event stream (text/event-stream in answer to a GET), and
	//     closes those that are left after Quiet. It waits for other requests, and also for active connections unless
	//     AttachStop is used. Silent and hijacked connections are closed by the restart.
	//
	// Unless CloseAfter is positive or CutRequests is set, the upgrade engine waits for slow requests before it drains,
	// and may abort silent ones: see upgrade.Config.BusyTimeout. With Never, it aborts none.
	//
	// In a hand-over without Release, new clients do not wait, so [HandOverConfig.Linger] applies instead.
	CloseAfter time.Duration

	// KeepChildren declares that this process's children are meant to outlive a restart, so that [Method.Warnings] does
	// not list them. A restart never signals a child, but closes the pipes between it and this process, which is
	// always reported as cut work. After an exec on Linux or macOS, the new binary reaps inherited children when they exit.
	KeepChildren bool

	// AcceptWhenReady keeps the listeners of [Sockets.Listen] from accepting until the application calls
	// [Sockets.Ready], however this process was started. Earlier clients wait in the kernel's queue. If this binary
	// fails before Ready and is rolled back, the previous binary serves them.
	//
	// Set it in every application that calls Ready, unless the application connects to its own port before that.
	// Without it, a listener accepts as soon as it is served. It does not apply to [Sockets.ListenPeers], the port for
	// other members of a cluster.
	AcceptWhenReady bool

	// Logger receives warnings about invalid service manager variables, such as an unreachable NOTIFY_SOCKET, which the
	// server then ignores. It also receives warnings about requests that the last restart cut and, on Linux, datagrams
	// that it lost. If nil, [slog.Default] is used. An hclog.Logger also works.
	Logger interface {
		Warn(msg string, args ...any)
	}

	// ListenConfig is used to open the listeners and packet connections that are not inherited.
	ListenConfig net.ListenConfig
}

// Sockets manages the listeners, packet connections and files that stay open when the binary is replaced, and tracks
// their traffic. Create one per process with [New]. All methods may be called concurrently.
type Sockets struct {
	c     atomic.Pointer[Config] // replaced only by control.SetLimits
	start startup.Start
	epoch time.Time // the origin of the times that now returns
	meter *traffic.Meter

	started string // the process's start time, read early because a rollback may have no free descriptor

	outlivesTerminal bool // the terminal may close when the previous process exits
	activationLost   bool // the application has taken the sockets of LISTEN_FDS before New

	mu            sync.Mutex
	received      []*inheritedFile // all that the previous binary passed on, or lent to the watchdog
	lent          []lentSocket     // the sockets that this binary has lent to the watchdog
	inherited     []*inheritedFile // inherited, and not yet requested by the application
	activated     []*inheritedFile // from LISTEN_FDS; these descriptors are never closed
	held          []*heldFile      // handed to the application
	servers       []*http.Server
	servesHTTP    bool   // one of servers is the application's
	drain         *drain // the current drain, or nil
	draining      chan struct{}
	lameDuckBegun chan struct{} // closed when a drain begins, and replaced when it is undone
	ready         bool
	last          predecessor
	parent        *parentProcess // the old process of a hand-over while it stands by, or nil

	restarting bool

	servesForSuccessor atomic.Bool // this is the old process of a hand-over, and the new one has stepped aside

	releaseCalls, reacquireCalls cutoff.Hook // the hooks of a hand-over

	long   longLived
	slow   slowWait
	stops  ownStops
	killed killedChildren

	connMu    sync.Mutex
	conns     map[*tracker]struct{}
	abandoned []*tracker // closed while their handlers were running
	foreign   sync.Map   // net.Conn -> *tracker, for attached servers with their own listeners
	hijacked  sync.Map   // the local net.Addr of a hijacked connection -> *tracker

	filter    atomic.Pointer[socketcontrol.Filter] // nil unless requests are filtered
	h2c       atomic.Bool                          // a server speaks HTTP/2 on hijacked connections
	lameDuck  atomic.Bool                          // responses ask HTTP/1 clients to disconnect
	paused    atomic.Bool                          // accepting has paused, so HTTP/2 clients are asked too
	aside     atomic.Bool                          // this process has paused, because the old one of its hand-over accepts
	hasWaiter atomic.Bool                          // a goroutine waits on changed
	retired   atomic.Int64                         // counts connections that closed after being asked to
	changed   chan struct{}                        // signals that the state of a connection has changed
	closings  chan struct{}                        // see socketcontrol.Control.Closings
}

// New returns the Sockets of this process. It takes over the sockets that the previous binary or a service manager
// (LISTEN_FDS) has passed on, and ignores those meant for another process, such as the parent.
//
// Call it before anything starts child processes or changes the working directory. It removes the variables that
// describe the sockets from the environment, and saves the arguments and directory for the next restart, unless
// upgrade.Probe has done so.
//
// An inherited socket that does not match its description is dropped, and opened anew on request. So New fails only if
// the configuration is invalid.
func New(c Config) (*Sockets, error) {
	if err := c.complete(); err != nil {
		return nil, err
	}

	s := &Sockets{
		epoch:         time.Now(),
		meter:         traffic.New(),
		draining:      make(chan struct{}),
		lameDuckBegun: make(chan struct{}),
		conns:         make(map[*tracker]struct{}),
		changed:       make(chan struct{}, 1),
		closings:      make(chan struct{}, 1),
		start:         startup.Get(),
		started:       processStart(),
	}
	s.c.Store(&c)
	s.inherit()
	s.checkWatchdog()

	if s.parent != nil { // this process is the successor in a hand-over
		// SIGHUP must not stop this process while it starts. Ready ends that protection.
		startup.CatchHangUp()
		s.outlivesTerminal, _ = supervisor.Terminal(os.Getpid())

		go s.awaitParent(s.parent)
	}
	return s, nil
}

// config returns the current settings, with their defaults.
func (s *Sockets) config() *Config { return s.c.Load() }

// complete validates c, and fills in its defaults.
func (c *Config) complete() error {
	if c.DrainBound < 0 || c.Quiet < 0 {
		return fmt.Errorf("restart: new: negative DrainBound or Quiet: %w", os.ErrInvalid)
	}
	c.LameDuck = cmp.Or(c.LameDuck, defaultLameDuck)
	c.DrainBound = cmp.Or(c.DrainBound, limits.DefaultDrainBound)
	c.Quiet = cmp.Or(c.Quiet, defaultQuiet)

	if c.CloseAfter < Never {
		return fmt.Errorf("restart: new: CloseAfter is %v; to close no connection, set it to Never: %w",
			c.CloseAfter, os.ErrInvalid)
	}
	if c.CloseAfter > c.DrainBound {
		return fmt.Errorf(
			"restart: new: CloseAfter is %v, and new clients may wait only for DrainBound, %v; raise that too: %w",
			c.CloseAfter, c.DrainBound, os.ErrInvalid)
	}

	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	c.Logger = cutoff.Warnings(c.Logger)
	return nil
}

// Ready declares that the server has finished starting. With [Config.AcceptWhenReady], the listeners begin to accept
// now. Ready also
//
//   - closes inherited sockets that the application has not requested, and reports a lost TCP or UDP port to canary
//     analysis;
//   - ends the measurement of [Report.Paused];
//   - restores the default action of SIGHUP if it is ignored only because of the restart. An application that wants to
//     ignore SIGHUP must therefore do so after Ready;
//   - notifies a service manager that listens on NOTIFY_SOCKET. In a hand-over it notifies the old process instead,
//     which notifies the service manager.
//
// Calling it again does nothing. The error is always nil: a failure to notify the service manager is only logged.
func (s *Sockets) Ready() error {
	s.mu.Lock()
	if s.ready {
		s.mu.Unlock()
		return nil
	}
	s.ready = true
	unclaimed := s.inherited
	s.inherited = nil
	s.last.endPause()
	ignoredSignals := s.last.Ignored
	cut := s.last.Counts.Cut
	gates := s.gatesLocked()
	parent := s.parent
	s.mu.Unlock()

	s.closeUnclaimed(unclaimed)

	restoreIgnored(ignoredSignals)

	// If the terminal does not close with the old process, it sends no SIGHUP, and the protection from New can end.
	if !s.outlivesTerminal {
		startup.ReleaseHangUp()
	}

	for _, g := range gates {
		g.open()
	}
	if cut > 0 {
		s.config().Logger.Warn("restart: connections were cut with a request in flight", "connections", cut)
	}
	s.logDrops()

	s.announceReady(parent)
	return nil
}

// closeUnclaimed closes inherited files that the application has not requested. It reports each TCP or UDP socket among
// them to canary analysis as a lost port.
func (s *Sockets) closeUnclaimed(unclaimed []*inheritedFile) {
	for _, h := range unclaimed {
		if h.network == "tcp" || h.network == "udp" {
			s.meter.LostPort()
		}
		h.close()
	}
}

// announceReady notifies the service manager that the server is ready. In a hand-over it notifies parent instead, the
// old process, which passes that on. parent is nil otherwise.
func (s *Sockets) announceReady(parent *parentProcess) {
	if parent != nil {
		s.endWarmUp(parent)
		return
	}
	if _, err := sdNotify(notifyReady); err != nil {
		s.config().Logger.Warn("restart: cannot notify the service manager that the server is ready, serving anyway; "+
			"unset NOTIFY_SOCKET if there is no service manager", notifySocket, startup.Getenv(notifySocket), "error", err)
	}
}

// Last reports how the restart that started this binary affected clients. It returns the zero Report if the process was
// started in another way. Paused keeps growing until [Sockets.Ready] is called. After a hand-over, the other figures
// are available once the old process has exited, and never if it was killed.
func (s *Sockets) Last() Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last.report()
}

// Draining returns a channel that is closed once a drain has paused accepting. End streams and long polls then: their
// clients reconnect, and the new binary serves them. It is not closed earlier, because clients would reconnect to this
// binary at once. Packages httpserver and daemon also close it at a shutdown, right before they stop the servers.
//
// Undoing a drain replaces the channel, so call Draining each time instead of storing the result.
//
// A slow request may end with the drain once the application has called Draining. An upgrade then begins to drain
// before it waits for such a request, and resumes serving if the request continues.
func (s *Sockets) Draining() <-chan struct{} {
	s.slow.usesDraining.Store(true)
	return s.drainingChannel()
}

func (s *Sockets) drainingChannel() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.draining
}

// Request reports a request or job to canary analysis, which sees only the HTTP requests of attached servers
// otherwise. Call it when the work begins, and done when it ends: with nil if it succeeded, with an error that wraps
// fs.ErrInvalid if the client was at fault, and with any other error if the server failed. Only the first call of done
// counts. An HTTP handler can use it to report a response that has status 200 but is wrong.
//
// name is the kind of request, such as "lookup". Keep client input out of it: at most 128 names and HTTP routes are
// counted separately.
func (s *Sockets) Request(name string) (done func(error)) { return s.meter.Request(name) }

// now returns the nanoseconds since s.epoch. The result is at least 1, so that 0 can mean "never".
func (s *Sockets) now() int64 { return int64(time.Since(s.epoch)) + 1 }

// notify wakes the drain that waits for connections, if there is one.
func (s *Sockets) notify() {
	if !s.hasWaiter.Load() {
		return
	}
	wait.Signal(s.changed)
}
