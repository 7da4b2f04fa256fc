package restart

import (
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
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/supervisor"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// Limits of a drain where Config gives none.
const (
	DefaultLameDuck   = 5 * time.Second
	DefaultDrainBound = 10 * time.Second
	DefaultQuiet      = time.Second
)

// ErrDraining is wrapped by the error of a Drain while another one is running or not
// undone, and by that of a restart while another one has begun. It is also the cause with
// which the context of an event stream ends: see Config.CloseAfter.
var ErrDraining = errors.New("a restart is already in progress")

// A Config says how long a restart may make clients wait, and what it may cost them. The
// zero value is ready for use.
type Config struct {
	// LameDuck is how long a drain goes on accepting while it asks connections to leave
	// with their next answer. It ends early when all have been asked. DefaultLameDuck if
	// 0. If it is negative, there is no such time.
	LameDuck time.Duration

	// DrainBound is how long requests in flight may take once accepting has paused. New
	// clients wait for that long at most. DefaultDrainBound if 0.
	DrainBound time.Duration

	// Quiet is how long a connection must have been silent before it counts as idle.
	// DefaultQuiet if 0. If a client speaks in the very round trip in which its idle
	// connection is closed, that request is lost. A longer Quiet makes this rarer, and
	// the pause longer.
	Quiet time.Duration

	// CutRequests lets a drain succeed although requests are still in flight at
	// DrainBound. They go on until the program is replaced; then they are cut and
	// counted. Without it the drain is undone, and its error names them. A rollback
	// always cuts them.
	CutRequests bool

	// CloseAfter is the policy for connections that do not end by themselves: those of a
	// protocol of your own, WebSockets, streams. A stream is a GET with Accept: text/event-stream,
	// or a flushed response of a streaming content type, such as application/x-ndjson.
	//
	//   - If it is positive, the server is told, and they are closed after that time:
	//     Draining is closed, the context of each event stream ends, and the stops of
	//     AttachStop are called. Any other request is closed only once it has also lasted
	//     DrainBound. New clients wait meanwhile, so it must not exceed DrainBound.
	//   - With Never, a drain waits for their end, and fails at DrainBound. That of a
	//     rollback succeeds then, and the restart closes them.
	//   - If it is 0, a drain waits for requests, and for connections on which the client
	//     speaks unless there are stops of AttachStop. Silent and hijacked ones end with the
	//     restart.
	//
	// In a hand-over without Release nobody waits, so connections get its Linger instead.
	CloseAfter time.Duration

	// KeepChildren says that the children of this process are meant to outlive a restart, so
	// that Method.Warnings does not name them. A restart never ends a child. After an exec
	// the next program reaps those that it has inherited when they end, on Linux and macOS.
	KeepChildren bool

	// AcceptWhenReady keeps the listeners of Listen from accepting before the host has
	// called Ready, however this process was started. Earlier clients wait in the queue
	// of the kernel. If this program fails before that, the program that is put back in
	// its place answers them.
	//
	// Set it in every host that calls Ready, unless the host asks its own port before
	// that. Without it a listener accepts as soon as it is served. Members of a cluster
	// ask each other on a port of ListenPeers, which waits for nothing.
	AcceptWhenReady bool

	// Logger is told of variables of the service manager that do not hold, such as a
	// NOTIFY_SOCKET that nobody listens on: the server goes on without it. It is also told
	// of requests that the last restart has cut, and on Linux of datagrams that it has lost.
	// slog's default if nil; an hclog.Logger will do.
	Logger interface {
		Warn(msg string, args ...any)
	}

	// ListenConfig opens fresh listening sockets and packet connections.
	ListenConfig net.ListenConfig
}

// Sockets are the listening sockets, packet connections and files that stay open when the
// program is replaced, and the traffic on them. A process has one Sockets, which New
// makes. All methods may be called concurrently.
type Sockets struct {
	c     Config
	start startup.Start
	epoch time.Time // zero of the instants kept in atomics
	meter *traffic.Meter

	started string // processStart, which takes a descriptor: a rollback may have none

	outlivesTerminal bool // the terminal may close when the previous process exits
	activationLost   bool // the application has taken the sockets of LISTEN_FDS before New

	mu            sync.Mutex
	received      []*inheritedFile // all that the previous program has passed on, or lent to a watcher
	lent          []lentSocket     // by this one, for the next restart
	inherited     []*inheritedFile // not asked for yet
	activated     []*inheritedFile // of LISTEN_FDS; their numbers stay open for ever
	held          []*heldFile      // handed to the host
	servers       []*http.Server
	drain         *drain // in effect, nil if none
	draining      chan struct{}
	lameDuckBegun chan struct{} // closed from the lame duck of a drain until that is undone
	ready         bool
	last          predecessor
	parent        *parentProcess // the program before while it can take over again, nil if none

	restarting bool

	long  longLived
	stops ownStops

	connMu   sync.Mutex
	conns    map[*tracker]struct{}
	foreign  sync.Map // net.Conn -> *track, of servers that listen elsewhere
	hijacked sync.Map // the local net.Addr of a hijacked connection -> *track

	h2c       atomic.Bool   // a server speaks HTTP/2 on hijacked connections
	lameDuck  atomic.Bool   // answers ask HTTP/1 connections to leave
	paused    atomic.Bool   // and HTTP/2 connections too
	hasWaiter atomic.Bool   // somebody waits on changed
	retired   atomic.Int64  // connections that left because they were asked to
	changed   chan struct{} // something about a connection has changed
}

// New takes over the sockets that the previous program has passed on, and those of a
// service manager (LISTEN_FDS). Call it before anything starts child processes or changes
// the working directory: it removes the variables that name the sockets from the
// environment, and notes arguments and directory for the next program, unless
// upgrade.Probe has. Sockets that were meant for another process, such as the parent, are
// left alone.
//
// A socket that is not what it should be is dropped, and opened anew when somebody asks
// for it. So New fails only if the configuration is wrong.
func New(c Config) (*Sockets, error) {
	if c.DrainBound < 0 || c.Quiet < 0 {
		return nil, fmt.Errorf("restart: new: negative DrainBound or Quiet: %w", os.ErrInvalid)
	}
	if c.LameDuck == 0 {
		c.LameDuck = DefaultLameDuck
	}
	if c.DrainBound == 0 {
		c.DrainBound = DefaultDrainBound
	}
	if c.CloseAfter < Never {
		return nil, fmt.Errorf("restart: new: CloseAfter is %v; to close no connection, set it to Never: %w", c.CloseAfter, os.ErrInvalid)
	}
	if c.CloseAfter > c.DrainBound {
		return nil, fmt.Errorf("restart: new: CloseAfter is %v, and new clients may wait only for DrainBound, %v; raise that too: %w",
			c.CloseAfter, c.DrainBound, os.ErrInvalid)
	}
	if c.Quiet == 0 {
		c.Quiet = DefaultQuiet
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	c.Logger = cutoff.Warnings(c.Logger)
	s := &Sockets{
		c:             c,
		epoch:         time.Now(),
		meter:         traffic.New(),
		draining:      make(chan struct{}),
		lameDuckBegun: make(chan struct{}),
		conns:         make(map[*tracker]struct{}),
		changed:       make(chan struct{}, 1),
	}
	s.start, s.started = startup.Get(), processStart()
	s.inherit()
	s.checkWatchdog()
	if s.parent != nil {
		startup.CatchHangUp()
		s.outlivesTerminal, _ = supervisor.Terminal(os.Getpid())
		go s.awaitParent(s.parent)
	}
	return s, nil
}

// Ready says that this program serves. With Config.AcceptWhenReady accepting begins now.
// Ready also
//
//   - closes inherited sockets that nobody has asked for, and reports a lost TCP or UDP port to
//     canary analysis;
//   - stops the clock of Report.Paused;
//   - gives SIGHUP its default meaning back, if it is ignored only because of the
//     restart. So if the host wants to ignore SIGHUP, it does that after Ready;
//   - tells a service manager that listens on NOTIFY_SOCKET. After a hand-over the
//     previous program does that, when this one has told it.
//
// Calling it again does nothing. The error is always nil: if the service manager cannot
// be told, that is logged.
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
	ignored, cut := s.last.Ignored, s.last.Counts.Cut
	gates, parent := s.gatesLocked(), s.parent
	s.mu.Unlock()

	for _, h := range unclaimed {
		if h.network == "tcp" || h.network == "udp" {
			s.meter.LostPort()
		}
		h.close()
	}
	if restoreIgnored(ignored); !s.outlivesTerminal {
		startup.ReleaseHangUp()
	}
	for _, g := range gates {
		g.open()
	}
	if cut > 0 {
		s.c.Logger.Warn("restart: connections were cut with a request in flight", "connections", cut)
	}
	s.logDrops()
	if parent != nil {
		parent.send(msgReady)
		return nil
	}
	if _, err := sdNotify(notifyReady); err != nil {
		s.c.Logger.Warn("restart: cannot notify the service manager that the server is ready, serving anyway; "+
			"unset NOTIFY_SOCKET if there is no service manager", notifySocket, startup.Getenv(notifySocket), "error", err)
	}
	return nil
}

// Last returns what the restart that began this process did to clients, or the zero
// Report if it began in another way. Until Ready, Paused still grows. After a hand-over
// the other figures are there once the previous program has ended, and never if it was
// killed.
func (s *Sockets) Last() Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last.report()
}

// Draining returns a channel that is closed once a drain has paused accepting. End
// streams and long polls then: their clients come back, and the next program serves them.
// It is not closed earlier, because clients would come back to this program at once.
//
// If the drain is undone, there is a new channel. So call Draining each time.
func (s *Sockets) Draining() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.draining
}

// Request reports a request or job to canary analysis, which sees only the HTTP requests of attached servers
// otherwise. Call it when the work begins, and done when it ends: with nil if it succeeded, with an error that wraps
// fs.ErrInvalid if the client was at fault, and with any other error if the server failed. Only the first call of done
// counts. An HTTP handler can use it to report a response that has status 200 but is wrong.
//
// name is the kind of request, such as "lookup". Keep client input out of it: at most 64 names and HTTP routes are
// counted separately.
func (s *Sockets) Request(name string) (done func(error)) { return s.meter.Request(name) }

// now is the time since epoch, at least 1: 0 stands for "never" in atomics.
func (s *Sockets) now() int64 { return int64(time.Since(s.epoch)) + 1 }

// notify wakes the drain that waits for connections, if there is one.
func (s *Sockets) notify() {
	if !s.hasWaiter.Load() {
		return
	}
	select {
	case s.changed <- struct{}{}:
	default:
	}
}
