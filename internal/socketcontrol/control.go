// Package socketcontrol gives the engine and the servers above it access to restart.Sockets, beyond its public methods.
package socketcontrol

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"
)

// A Control is the part of restart.Sockets that only the library uses. It belongs to one restart method.
type Control interface {
	// Drains reports whether the method drains clients, and keeps new ones waiting until the next binary serves.
	Drains() bool

	// SlowRequests describes the requests for which an engine with the patience p should wait before it drains. It
	// returns "" if there are none, and never blocks. until is the end of that wait, or zero if only p limits it.
	SlowRequests(p Patience) (awaited string, until time.Time)

	// CheckRequests returns the error that a drain with the context ctx would return because of slow requests.
	// beforeShutdown means that no drain follows, so it also aborts the requests that have had their time. In that case
	// and before a hand-over, it may pause briefly, to learn which requests the application ends when notified.
	CheckRequests(ctx context.Context, beforeShutdown bool) error

	// DeclarePlainDrain declares that the application has no Drain hook of its own, in which it could end requests.
	DeclarePlainDrain()

	// Draining is restart.Sockets.Draining for the library's own handlers. Unlike that method, it does not suggest that
	// the application ends its requests at a drain.
	Draining() <-chan struct{}

	// AnnounceShutdown closes Draining, and ends streams as a drain does, until ctx is done or end is called. Call it
	// right before the application's servers are shut down, and end afterwards. It does not pause accepting.
	AnnounceShutdown(ctx context.Context) (end func())

	// StopServer calls stop, such as the Shutdown of an http.Server. If that server is left with only handlers whose
	// connections the library has closed, it cancels the context of stop, which is then no error.
	StopServer(ctx context.Context, stop func(context.Context) error) error

	// HandOverObstacles returns what would keep a second process from taking over, as far as that can be detected.
	HandOverObstacles(ctx context.Context) []error

	// CutChildren describes the child processes that were cut off by the exec that started this binary, or returns "".
	CutChildren() string

	// DeferAccepting asks the old process of a hand-over to keep serving until restart.Sockets.Ready is called, and
	// takes over the operator's commands. It returns nil if no process can do that. Otherwise the channel is closed
	// once the old process is no longer fit to serve, and the caller must then call Ready.
	DeferAccepting() (mustAccept <-chan struct{})

	// HasStandby reports whether this process has begun to accept clients, and the old process of its hand-over could
	// take them back. Once that process has been unfit to serve, it never can.
	HasStandby() bool

	// StepAside leaves the clients to the standby, or takes them back if why is "". why continues a sentence about the
	// new process, and must not contain secrets. StepAside does not wait, and does nothing without a standby.
	StepAside(why string)

	// WhyAside returns why the old process has the clients, after DeferAccepting or StepAside. Otherwise it returns "".
	WhyAside() string

	// ServesForSuccessor reports whether this is the old process of a hand-over, and the new one has left it the clients.
	ServesForSuccessor() bool

	// AwaitSelfConnection waits until this process has a connection to one of its own listeners, and returns true. It
	// returns false if ctx ends first. It polls, at first without pauses, so that it also sees a brief connection.
	AwaitSelfConnection(ctx context.Context) bool

	// ProtectSocketFiles restores the file of a Unix socket that is removed before end is called.
	ProtectSocketFiles() (end func())

	// Closings returns a channel that receives a value when a socket may have been closed: the application has closed a
	// listener, or an address that it wants is in use. The watchdog must then close its copy.
	Closings() <-chan struct{}

	// FilterRequests makes every attached server of the application ask admits before it calls its handler.
	FilterRequests(admits Filter)

	// ServesHTTP reports whether the application has attached a server.
	ServesHTTP() bool

	// SetLimits replaces those settings of the sockets, or changes nothing if they are invalid. Call it before the
	// first client is accepted.
	SetLimits(Limits) error
}

// A Filter reports whether the handler next may serve r. If not, it has sent the response.
type Filter func(next http.Handler, w http.ResponseWriter, r *http.Request) bool

// Limits are the fields of restart.Config that matter only once the server accepts clients.
type Limits struct {
	LameDuck, DrainBound, Quiet, CloseAfter time.Duration
	CutRequests, KeepChildren               bool
}

// ErrWaitFirst is wrapped by the error of a drain that has given up early, because Control.SlowRequests now names a
// request to wait for. That happens only if Patience.Waits is set.
var ErrWaitFirst = errors.New("a slow request has to finish first")

// A Patience says how the engine treats slow requests before one restart.
type Patience struct {
	Began      time.Time // identifies the wait; when it changes, the next slow requests are awaited anew
	Waits      bool      // false if the wait was skipped, overruled or used up
	CutsSilent bool      // silent requests are aborted without a wait, whatever their method

	Report *DrainReport // may be nil
}

// A DrainReport tells the engine what a drain has done about slow requests. The application's Drain hook stands between
// the two, and may replace the error or drain in another goroutine. A nil DrainReport records nothing.
type DrainReport struct {
	mu      sync.Mutex
	aborted []string
	gaveUp  bool
}

// NoteAborted records that a request for route was aborted.
func (r *DrainReport) NoteAborted(route string) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.aborted = append(r.aborted, route)
}

// NoteGaveUp records that the drain has returned [ErrWaitFirst].
func (r *DrainReport) NoteGaveUp() {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.gaveUp = true
}

// Result returns the route of each aborted request, and whether the drain has given up.
func (r *DrainReport) Result() (aborted []string, gaveUp bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.aborted), r.gaveUp
}

type patienceKey struct{}

// WithPatience returns a context for a drain by an engine with the patience p.
func WithPatience(ctx context.Context, p Patience) context.Context {
	return context.WithValue(ctx, patienceKey{}, p)
}

// PatienceOf returns the value that [WithPatience] has stored in ctx, and whether there is one.
func PatienceOf(ctx context.Context) (Patience, bool) {
	p, ok := ctx.Value(patienceKey{}).(Patience)
	return p, ok
}
