package record

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
)

// A Config identifies the member and the store of a Record. All fields except Fleet and BeforeReplace are required.
type Config struct {
	Self    string // ID of this member
	Boot    string // ID of this process
	Store   tracking.Store
	Cluster cluster.Membership
	Life    *lifecycle.State
	Log     Logger
	Fleet   *Fleet // nil outside a fleet

	// BeforeReplace is called with a run that this process is about to replace or remove.
	BeforeReplace func(context.Context, runstate.Run)
}

// A Logger logs a message with alternating keys and values.
type Logger interface {
	Info(msg string, args ...any)
	Warn(msg string, args ...any)
	Error(msg string, args ...any)
}

// A Record is one process's access to the shared record. It is safe for concurrent use.
type Record struct {
	c      Config
	wakeup chan struct{} // something local has changed
	shared chan *Reader  // in a fleet, holds the requests' cache while it is not in use

	mu        sync.Mutex
	run       runstate.Run // the last run that this process wrote
	runRev    tracking.Revision
	report    runstate.Report // the last report that this process wrote
	reportRev tracking.Revision
	inHistory string // identifies the last result that AddToHistory has handled
	seen      mark   // the latest write of the run that this process has seen

	rivals map[string]rival // by boot ID

	excludedAskedAt time.Time // when the excluded members were last asked for their health
	excludedHealthy bool      // they were all healthy then
}

// New returns a Record that has read nothing yet.
func New(c Config) *Record {
	r := &Record{c: c, wakeup: make(chan struct{}, 1), shared: make(chan *Reader, 1), rivals: map[string]rival{}}
	if c.Fleet != nil {
		r.seen = mark{c.Fleet.Seen, c.Fleet.SeenMark}
		r.shared <- r.NewReader()
	}
	return r
}

// Unavailable returns the *api.Refusal in err if there is one. Otherwise it wraps err in a refusal stating that the
// record is unreachable.
func Unavailable(err error) error {
	if no, ok := errors.AsType[*api.Refusal](err); ok {
		return no
	}
	return &api.Refusal{Kind: api.Unavailable, Reason: reasons.RecordUnavailable, Err: err,
		Message: "the record of the upgrade cannot be reached or written",
		Remedy:  "check the log of this member, and its connection to the database or the cluster"}
}

// NoDatabase returns the refusal of a fleet's member whose database has failed with err.
func NoDatabase(member string, err error) *api.Refusal {
	return &api.Refusal{Kind: api.Unavailable, Reason: reasons.RecordUnavailable, Member: member, Err: err,
		Message: member + " cannot reach the database",
		Remedy:  "check that the database is running, and that " + member + " can connect to it"}
}

// Run reads the run. The error is a refusal.
func (r *Record) Run(ctx context.Context) (runstate.Run, error) {
	data, _, err := r.c.Store.Load(ctx, runstate.KeyRun)
	if err != nil {
		return runstate.Run{}, Unavailable(err)
	}
	run, err := runstate.DecodeRun(data)
	if err != nil {
		return run, Unavailable(err)
	}
	return run, nil
}

// Revision reads the revision of the run, without decoding the run.
func (r *Record) Revision(ctx context.Context) (tracking.Revision, error) {
	_, rev, err := r.c.Store.Load(ctx, runstate.KeyRun)
	if err != nil {
		return "", fmt.Errorf("upgrade: read the run: %w", err)
	}
	return rev, nil
}

// Wait returns once the record has changed after since, at once if since is "". It returns a
// refusal when the server shuts down.
func (r *Record) Wait(ctx context.Context, since tracking.Revision) (tracking.Revision, error) {
	if since == "" {
		_, now, err := r.c.Store.Wait(ctx, since)
		return now, err
	}
	waiting, cancel := r.c.Life.Bound(ctx)
	defer cancel()
	_, now, err := r.c.Store.Wait(waiting, since)
	if no := r.c.Life.ShuttingDown(); err != nil && ctx.Err() == nil && no != nil {
		return "", no
	}
	if err != nil && ctx.Err() == nil && r.c.Fleet != nil { // an outage of its database is no fault of the server
		if errors.As(err, new(*api.Refusal)) {
			return "", err
		}
		return "", NoDatabase(r.c.Self, err)
	}
	return now, err
}

// Until waits until ok reports true for the run.
func (r *Record) Until(ctx context.Context, ok func(runstate.Run) bool) error {
	for {
		position, err := r.Wait(ctx, "")
		if err != nil {
			return err
		}
		run, err := r.Run(ctx)
		if err != nil || ok(run) {
			return err
		}
		if _, err := r.Wait(ctx, position); err != nil {
			return err
		}
	}
}

// Wake signals a local change to the control loop, by making its current or next Reader.Await return.
func (r *Record) Wake() { wait.Signal(r.wakeup) }
