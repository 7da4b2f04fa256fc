package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// DefaultPrefix is the default URL path prefix of the API. Clients of Digital Rebar Provision expect it.
const DefaultPrefix = "/api/v3"

// Default values of the upload limits in [Config].
const (
	defaultUploadIdle  = 30 * time.Second
	defaultUploadTotal = time.Hour
)

// maxWait is the longest time for which a [Handler] holds a long poll, which is a request with "Prefer: wait".
const maxWait = 60 * time.Second

// MaxWaiting is the number of long polls (requests with "Prefer: wait") that a [Handler] holds at once. It applies
// separately to callers with [RightRun] and to all others. Further long polls get 429, unless there is already a change
// to report.
const MaxWaiting = 256

// A Right is a permission that a request requires. [Config.Authorize] grants or denies it.
type Right string

// The API's permissions. They are separate so that, for example, one team may upload a release and only another may
// install it.
const (
	RightStage  Right = "stage"  // upload an archive
	RightRun    Right = "run"    // start, pause, resume, retry, roll back or commit an upgrade; restart members
	RightAbort  Right = "abort"  // discard an upload, cancel or pause; with RightRun, cancel and roll back at once
	RightStatus Right = "status" // read the status and history; request checks and plans, which change nothing
	RightPeer   Right = "peer"   // send the requests that members use among themselves
)

// ErrUnauthenticated means that the caller's credentials are missing or invalid. [Config.Authorize] wraps it to respond
// with 401 rather than 403. A [Client] wraps it when a server responds with 401.
var ErrUnauthenticated = errors.New("not authenticated")

// An Upgrader performs the operations that a [Handler] exposes. It is an *upgrade.Orchestrator, or a type that embeds
// one and overrides some of its methods. No other implementation is supported, because the interface may gain methods.
//
// Its methods are called concurrently, with a context that ends with the request. To refuse a request, return or wrap
// an *upgrade.Refusal. Any other error results in a 500 with the error's text. One result of Status may be sent to
// several callers.
type Upgrader interface {
	// Stage reads a release archive from body and stores it for a later Start. It must wrap any error from body. If it
	// fails, it discards what it has read before returning.
	Stage(ctx context.Context, body io.Reader, o api.StageOptions) (api.Staged, error)

	// StageAndStart combines Stage and Start, for POST system/upgrade. In a cluster, it refuses before reading body.
	// The server must not restart until the whole response has been sent. An Orchestrator ensures this by calling
	// Config.Drain, or by waiting for GraceTime if there is no Drain.
	StageAndStart(ctx context.Context, body io.Reader, o api.StageOptions) (api.Staged, error)

	// Start begins the upgrade to the staged release, and returns the run's ID without waiting for it to finish. As
	// with StageAndStart, the restart waits for the response. Start succeeds if the run is already in progress, because
	// clients repeat a request whose response was lost.
	Start(ctx context.Context, o api.StartOptions) (run string, err error)

	// Retry starts a new run that continues a failed one, and returns its ID. Repeating the call while the new run is
	// in progress succeeds.
	Retry(ctx context.Context, o api.RetryOptions) (run string, err error)

	// Rollback starts a run that reinstalls the previous binaries, and returns its ID. Repeating the call while that
	// run is in progress succeeds.
	Rollback(ctx context.Context, o api.RollbackOptions) (run string, err error)

	// PlanRollback returns what Rollback would do, or its refusal. It changes nothing.
	PlanRollback(ctx context.Context, o api.RollbackOptions) (api.RollbackPlan, error)

	// Commit finalizes an upgrade, so that the members delete their previous binaries. It returns once the decision is
	// stored, and is idempotent.
	Commit(ctx context.Context, o api.CommitOptions) error

	// Pause stops further members from starting their upgrade. It returns once the pause is stored, and is idempotent.
	Pause(ctx context.Context, o api.PauseOptions) error

	// Resume continues a paused run. It returns once the change is stored, and is idempotent.
	Resume(ctx context.Context, o api.PauseOptions) error

	// Unstage discards the staged release, and cancels the run if one is in progress. Repeating the call after a lost
	// response succeeds. If there was never anything to discard, it returns a refusal of kind NotFound.
	Unstage(ctx context.Context, o api.UnstageOptions) error

	// Restart begins a rolling restart, and returns its ID.
	Restart(ctx context.Context, o api.RestartOptions) (id string, err error)

	// Drain returns nil once a member may be stopped.
	Drain(ctx context.Context, o api.DrainOptions) error

	// Check runs the prerequisite checks of an upgrade. It changes nothing.
	Check(ctx context.Context, o api.CheckOptions) (api.CheckReport, error)

	// Plan returns what an upgrade would do. It changes nothing.
	Plan(ctx context.Context, o api.CheckOptions) (api.PlanReport, error)

	// Status returns the status document that this library's clients display.
	Status(ctx context.Context) (api.Status, error)

	// History returns the results of recent upgrades and rollbacks, newest first.
	History(ctx context.Context) ([]tracking.Ending, error)

	// Wait blocks until the shared upgrade state has changed after revision since, and returns the revision to pass to
	// the next call. If since is "", it returns the current revision immediately. No change between two calls is
	// missed.
	Wait(ctx context.Context, since tracking.Revision) (tracking.Revision, error)

	// Feed returns the operations on the release feed.
	Feed() api.Feed

	// MaxArchive returns the size in bytes of the largest release archive that Stage accepts.
	MaxArchive() int64

	// Internal returns the operations that serve the other members. Do not override it.
	Internal() peerapi.Operations
}

// A Logger receives the log messages of a [Handler], with alternating keys and values in args. hclog.Logger and
// *slog.Logger implement it.
type Logger interface {
	Debug(msg string, args ...any)
	Info(msg string, args ...any)
	Warn(msg string, args ...any)
	Error(msg string, args ...any)
}

// A Config configures a [Handler]. Upgrader and Authorize are required.
type Config struct {
	// Upgrader performs the requested operations. It is usually an *upgrade.Orchestrator.
	Upgrader Upgrader

	// Authorize returns nil if the caller of r has the given permission. It is called before the body is read, and must
	// not read it.
	//
	// An error refuses the request, and its text is sent to the caller. The status is 401 if the error wraps
	// [ErrUnauthenticated]. If it wraps an *upgrade.Refusal, the refusal determines the status; for example, use the
	// kind Unavailable while your token service is down. Otherwise the status is 403.
	//
	// Authorize is also called to decide which buttons, details and limits apply to a caller, so a denial does not
	// imply an attempt at a forbidden action.
	Authorize func(r *http.Request, right Right) error

	// Principal returns the caller's name, which is logged and stored with the changes that the caller makes. If nil,
	// the client's network address is used.
	Principal func(r *http.Request) string

	// Challenge is the WWW-Authenticate header of a 401; "Bearer" if empty.
	Challenge string

	// Prefix is the URL path prefix of all routes; [DefaultPrefix] if empty. It must match the path as the handler sees
	// it, so use "/" if http.StripPrefix has removed the whole prefix.
	Prefix string

	// MaxUpload is the maximum size of an upload in bytes. Normally leave it zero, so that upgrade.Config.MaxArchive is
	// the only limit.
	MaxUpload int64

	UploadIdle  time.Duration // how long an upload may send no data; 30 s if zero
	UploadTotal time.Duration // time limit for a whole upload; an hour if zero

	// Origins lists the web origins, as "https://host:port", whose pages may send requests other than GET. The server's
	// own pages are always allowed. All others are refused, because browsers attach the operator's credentials; see
	// [http.CrossOriginProtection].
	//
	// If Page is set, these origins may also read responses (CORS). List the other members of the cluster, so that a
	// member's status page can use them while that member restarts.
	Origins []string

	// Page enables a status page for browsers at system/upgrade/ under Prefix. It shows the upgrade's progress, and has
	// buttons for the actions that the caller is permitted.
	Page bool

	// Draining, if not nil, returns a channel that is closed when the server is about to restart. Pending long polls
	// are then answered immediately. The handler detects other kinds of shutdown through [Upgrader.Wait].
	Draining func() <-chan struct{}

	Logger Logger // receives log messages; if nil, nothing is logged
}

// New validates c and returns a [Handler] for the upgrade API. c.Authorize is required, because anyone who can reach
// the server could otherwise install a binary.
func New(c Config) (*Handler, error) {
	switch {
	case c.Upgrader == nil:
		return nil, errors.New("httpapi: new handler: Config.Upgrader is missing")
	case c.Authorize == nil:
		return nil, errors.New("httpapi: new handler: Config.Authorize is missing: without it anybody could install a binary")
	case c.MaxUpload < 0, c.UploadIdle < 0, c.UploadTotal < 0:
		return nil, errors.New("httpapi: new handler: a limit is negative")
	}
	prefix := cmp.Or(c.Prefix, DefaultPrefix)
	if !strings.HasPrefix(prefix, "/") {
		return nil, fmt.Errorf("httpapi: new handler: prefix %q does not begin with a slash", c.Prefix)
	}

	const mayRun, readOnly = true, false
	h := &Handler{
		c:         c,
		prefix:    strings.TrimRight(prefix, "/") + "/",
		log:       c.Logger,
		uploading: make(chan struct{}, 1),
		operators: newReaders(mayRun),
		viewers:   newReaders(readOnly),
		checks:    make(slots, maxChecks),
		checking:  make(slots, runningChecks),
	}

	// Without a MaxUpload, the upload limit grows with the Upgrader's own archive limit.
	h.followsMaxArchive = c.MaxUpload == 0
	h.c.MaxUpload = cmp.Or(c.MaxUpload, max(archive.DefaultMaxSize, c.Upgrader.MaxArchive()))

	// Fill in the other defaults.
	h.c.UploadIdle = cmp.Or(c.UploadIdle, defaultUploadIdle)
	h.c.UploadTotal = cmp.Or(c.UploadTotal, defaultUploadTotal)
	h.c.Challenge = cmp.Or(c.Challenge, "Bearer")
	if h.log == nil {
		h.log = discard{}
	} else {
		h.log = cutoff.Log(h.log) // a blocked logger must not stall a request
	}

	for _, origin := range c.Origins {
		if err := h.origins.AddTrustedOrigin(origin); err != nil {
			return nil, fmt.Errorf("httpapi: new handler: origin %q: %w", origin, err)
		}
	}
	h.routes = h.withPage(h.table())
	return h, nil
}

type discard struct{}

func (discard) Debug(string, ...any) {}
func (discard) Info(string, ...any)  {}
func (discard) Warn(string, ...any)  {}
func (discard) Error(string, ...any) {}
