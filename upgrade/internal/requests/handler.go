package requests

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/bake"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/integrity"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/progress"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binaries"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/autoupdate"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/fleet"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/oldproc"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/rolling"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// Config holds the settings and the components with which a [Handler] works.
type Config struct {
	Self    string
	Zone    string
	Started *guard.Started
	Cluster cluster.Membership
	Log     record.Logger

	// The defaults of a run that is started on this member.
	Rules      tracking.Rules
	Rollout    tracking.Rollout
	BakeTime   time.Duration
	SkipChecks []string

	// The settings that plans and the status describe.
	Restart       restart.Method
	LongStop      time.Duration // how long this member may be unreachable while it stops, or 0 if that is not unusual
	MaxArchive    int64
	Disabled      error // why upgrades are off, or nil
	Packaged      bool  // a restart may start a binary that something else has installed
	Drains        bool  // the application has a Drain hook
	Startable     bool  // the application has a Startable hook
	NoRollback    bool  // automatic rollback is off
	AllowUnsigned bool

	// The components of the lower layers.
	Life      *lifecycle.State
	Record    *record.Record
	Health    *health.Monitor
	Peers     *peer.Others
	Events    *events.Notifier
	Binaries  *binaries.Set
	Data      *turn.Data
	Trust     staging.Trust
	Staging   *staging.Stager
	Output    *crashlog.Last
	AsOld     *oldproc.Self
	Old       *oldproc.Others
	Canary    *canary.Analyzer
	Integrity *integrity.Monitor
	Progress  *progress.Checker
	Checker   *turn.Checker
	Turn      *turn.Turn
	Rolling   *rolling.Restarter
	Bake      *bake.Monitor
	Feed      *autoupdate.Follower
	Fleet     *fleet.Member // nil outside a fleet

	// Observe returns a fresh view with the whole record.
	Observe func(context.Context) (decide.View, error)
	// ObserveOwn is a cheaper Observe, which reads the reports of other members only on the leader.
	ObserveOwn func(context.Context) (decide.View, error)
	// ProbeUnhealthy asks the members that v lists as unhealthy. It marks one as healthy if counts is true for its
	// report, and returns the others that respond.
	ProbeUnhealthy func(ctx context.Context, v *decide.View, counts func(peerapi.Report) bool) []string
	// LocalReport returns what this process knows about itself without querying anything.
	LocalReport func() peerapi.Report
	// LocalWait returns an obstacle to run that the control loop cannot write to the record, or nil.
	LocalWait func(run *runstate.Run) *tracking.Waiting
}

// A Handler carries out the requests that reach one member. It is safe for concurrent use.
type Handler struct {
	Config

	starting chan struct{}            // held while a run is being started
	seen     atomic.Pointer[sighting] // the last read of the record, by the control loop or for a request

	// Machine checks have their own queue because other members request them: with one queue, two members that check
	// the cluster at the same time would wait for each other.
	clusterChecks, machineChecks *checkQueue
}

// New returns a Handler for c.
func New(c Config) *Handler {
	return &Handler{
		Config:        c,
		starting:      make(chan struct{}, 1),
		clusterChecks: newCheckQueue(),
		machineChecks: newCheckQueue(),
	}
}

// update calls edit with a fresh view and writes the run that it returns, retrying after conflicts. A nil run writes
// nothing. See record.Record.Request.
func (h *Handler) update(ctx context.Context, edit func(decide.View) (*runstate.Run, error)) error {
	return h.Record.Request(ctx, h.Observe, edit)
}
