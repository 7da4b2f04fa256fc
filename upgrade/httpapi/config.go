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
)

// DefaultPrefix is the path below which existing clients expect the routes.
const DefaultPrefix = "/api/v3"

// Limits of a Config that does not set them.
const (
	DefaultMaxUpload   = archive.DefaultMaxSize // bytes
	DefaultUploadIdle  = 30 * time.Second
	DefaultUploadTotal = time.Hour
)

// MaxWait bounds how long a request with Prefer: wait is held.
const MaxWait = 60 * time.Second

// MaxWaiting is how many requests with Prefer: wait a Handler holds for callers with
// RightRun, and how many for all others. One more gets 429 unless there is a change to report.
const MaxWaiting = 256

// A Right is what a caller needs for a request.
type Right string

// Rights. They are separate so that, for example, one team may stage a release
// and only another may start it.
const (
	RightStage  Right = "stage"  // upload an archive
	RightRun    Right = "run"    // start what is staged; retry, rollback, commit, resume, pause
	RightAbort  Right = "abort"  // unstage, cancel, pause; a rollback that cancels, with run
	RightStatus Right = "status" // read anything; check and plan, which change nothing
	RightPeer   Right = "peer"   // what only members ask of each other
)

// ErrUnauthenticated says that it is not known who asks. Wrap it in an error of
// Config.Authorize, so that the answer is 401; other errors give 403. Errors of a Client
// wrap it if a server has answered 401.
var ErrUnauthenticated = errors.New("not authenticated")

// An Upgrader does what the routes ask for. *upgrade.Orchestrator is one. Its methods are
// called concurrently. If one of them refuses, the error is or wraps an *api.Refusal. Any
// other error is answered with 500 and its text. The context of a call ends with its
// request. The result of one call of Status or Record may be sent to several callers.
//
// Upgrader is frozen: applications implement and wrap it, so it never gets another method. A new
// command gets a small interface of its own, as [Historian] is, and the handler asks the Upgrader
// for it by a type assertion. If the Upgrader lacks it, that route alone is refused, with the kind
// api.Unsupported (501) and a reason of its own, such as [ReasonNoHistory]. A wrapper hides such a
// method unless it passes it on, or embeds *upgrade.Orchestrator and not this interface.
type Upgrader interface {
	// Stage reads an archive from body and stages it. An error of body must be
	// wrapped. What a failed call read is gone when it returns.
	Stage(ctx context.Context, body io.Reader, o api.StageOptions) (api.Staged, error)

	// Legacy does Stage and Start in one, for clients that know no other way. In
	// a cluster it is refused before body is read. Clients need the whole reply:
	// what it started must not restart before that is out. An Orchestrator sees to
	// it by the Drain of its Config, or waits GraceTime where there is none.
	Legacy(ctx context.Context, body io.Reader, o api.StageOptions) (api.Staged, error)

	// Start starts what is staged and returns the id of the run, without waiting
	// for it; the restart waits for the reply as after Legacy. Starting a run that is
	// working succeeds: clients repeat a request whose reply was lost.
	Start(ctx context.Context, o api.StartOptions) (run string, err error)

	// Retry goes on after a run that failed, as a run of its own, and returns its
	// id. Retrying while that one works succeeds.
	Retry(ctx context.Context, o api.RetryOptions) (run string, err error)

	// Rollback goes back to the programs that are kept, as a run of its own, and
	// returns its id. Repeating it while that one works succeeds. Commit gives them
	// up and returns once that is on record; repeating it succeeds.
	Rollback(ctx context.Context, o api.RollbackOptions) (run string, err error)
	Commit(ctx context.Context, o api.CommitOptions) error

	// Pause lets no further member begin, Resume lets them again. Both return once
	// that is on record, and repeating either succeeds.
	Pause(ctx context.Context, o api.PauseOptions) error
	Resume(ctx context.Context, o api.PauseOptions) error

	// Unstage removes what is staged, and cancels the run if one is working.
	// Repeating it after a lost reply succeeds. Where nothing was there to remove,
	// then or before, it is a refusal of kind NotFound.
	Unstage(ctx context.Context, o api.UnstageOptions) error

	// Check judges the prerequisites, and Plan says what a run would do. Neither
	// changes anything.
	Check(ctx context.Context, o api.CheckOptions) (api.CheckReport, error)
	Plan(ctx context.Context, o api.CheckOptions) (api.PlanReport, error)

	// Status returns the record as the document for our own clients, Record as it
	// is.
	Status(ctx context.Context) (api.Status, error)
	Record(ctx context.Context) (tracking.Run, error)

	// Wait returns once the record has changed after since, and the place to wait
	// from next; with "" at once, with the place that is now. No change between
	// two such calls is missed.
	Wait(ctx context.Context, since tracking.Revision) (tracking.Revision, error)

	// PeerReport says what this member is, PeerBlob opens an archive that the
	// record names, and returns its size; the reader is closed. Both are what other
	// members ask for. PeerLook has this one look at the record.
	PeerReport(ctx context.Context) (api.PeerReport, error)
	PeerBlob(ctx context.Context, d archive.Digest) (io.ReadSeekCloser, int64, error)
	PeerLook(ctx context.Context) error

	// Installed reports whether the program of the staged release is the one that
	// runs.
	Installed(ctx context.Context) (bool, error)
}

// A Logger takes the log lines of the handler. hclog.Logger and *slog.Logger are Loggers.
type Logger interface {
	Debug(msg string, args ...any)
	Info(msg string, args ...any)
	Warn(msg string, args ...any)
	Error(msg string, args ...any)
}

// A Config says what a Handler serves, and to whom. Upgrader and Authorize are required.
type Config struct {
	Upgrader Upgrader

	// Authorize decides whether r may use a right. It is called before the body is read,
	// and must not read it.
	//
	// An error refuses the request, and its text is sent to the caller. The answer is 401
	// if it wraps ErrUnauthenticated. If it wraps an *api.Refusal, that decides (of kind
	// Unavailable if your token service is down, for example). Otherwise it is 403.
	//
	// Authorize is also called to find out which buttons and details to show to the
	// caller, and which limits apply. So a "no" does not mean that somebody has tried
	// something.
	Authorize func(r *http.Request, right Right) error

	// Principal returns the name of the caller, for the record. The address of the client
	// if nil.
	Principal func(r *http.Request) string

	// Challenge is the WWW-Authenticate header of a 401; "Bearer" if empty.
	Challenge string

	// Prefix is the path that the routes lie below; DefaultPrefix if empty. It is
	// what a request still has when it gets here: "/" behind an http.StripPrefix
	// that took everything off.
	Prefix string

	// MaxUpload bounds the bytes of one upload. Leave it zero: then upgrade.Config.MaxArchive is the one limit. For an
	// Upgrader without the method MaxArchive of *upgrade.Orchestrator, zero is DefaultMaxUpload.
	MaxUpload int64

	UploadIdle  time.Duration // between two pieces of an upload; DefaultUploadIdle if zero
	UploadTotal time.Duration // of one upload; DefaultUploadTotal if zero

	// Origins are websites whose pages may send requests other than GET, in the form
	// "https://host:port". The pages of the server itself always may. Others are refused,
	// because a browser sends the operator's credentials along (see
	// http.CrossOriginProtection).
	//
	// With Page they may also read the answers. So name the other members of the cluster
	// here: then the page of a member goes on through them while that member restarts.
	Origins []string

	// Page serves a status page for browsers at system/upgrade/. It shows how far the
	// upgrade is, and has buttons for what the caller may do.
	Page bool

	// Draining returns a channel that is closed when the server is about to restart.
	// Requests that only wait for a change are answered at once then. It may be nil. At
	// any other end of the server the Handler knows it from Upgrader.Wait.
	Draining func() <-chan struct{}

	Logger Logger // none if nil
}

// New returns the Handler for c. Authorize is required: without it, anybody who can reach
// the server could install a program.
func New(c Config) (*Handler, error) {
	switch {
	case c.Upgrader == nil:
		return nil, errors.New("httpapi: new handler: Config.Upgrader is missing")
	case c.Authorize == nil:
		return nil, errors.New("httpapi: new handler: Config.Authorize is missing: without it anybody could install a binary")
	case c.MaxUpload < 0, c.UploadIdle < 0, c.UploadTotal < 0:
		return nil, errors.New("httpapi: new handler: a limit is negative")
	}
	prefix := c.Prefix
	if prefix == "" {
		prefix = DefaultPrefix
	}
	if !strings.HasPrefix(prefix, "/") {
		return nil, fmt.Errorf("httpapi: new handler: prefix %q does not begin with a slash", c.Prefix)
	}
	h := &Handler{
		c:         c,
		prefix:    strings.TrimRight(prefix, "/") + "/",
		log:       c.Logger,
		uploading: make(chan struct{}, 1),
		operators: newReaders(true),
		viewers:   newReaders(false),
		checks:    make(slots, maxChecks),
		checking:  make(slots, runningChecks),
	}
	h.followsMaxArchive = c.MaxUpload == 0 && maxArchive(c.Upgrader) > 0
	h.c.MaxUpload = cmp.Or(c.MaxUpload, max(DefaultMaxUpload, maxArchive(c.Upgrader)))
	h.c.UploadIdle = cmp.Or(c.UploadIdle, DefaultUploadIdle)
	h.c.UploadTotal = cmp.Or(c.UploadTotal, DefaultUploadTotal)
	h.c.Challenge = cmp.Or(c.Challenge, "Bearer")
	if h.log == nil {
		h.log = discard{}
	} else {
		h.log = cutoff.Log(h.log)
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
