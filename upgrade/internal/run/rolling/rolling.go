// Package rolling implements one member's part in a rolling restart or a drain, which install nothing. Package decide
// chooses the steps. All shared state is in runstate.Run.Restart, and none is in the journal: a new process learns from
// the record that it has a turn, and from the status files of package oldfile that its predecessor stands by.
package rolling

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/departure"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/oldproc"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A Config has the parts and settings that a Restarter uses. upgrade.Config explains the settings.
type Config struct {
	turn.Parts
	App     *departure.App
	Turn    *turn.Turn
	Checker *turn.Checker
	Old     *oldproc.Others
	Retired <-chan struct{} // closed once this process has handed over permanently

	Observe func(context.Context) (decide.View, error)
	Report  func(context.Context) (peerapi.Report, error) // returns this member's report

	// Confirm asks witnesses whether they apply the log, and adds their answers to v.
	Confirm func(ctx context.Context, v *decide.View, witnesses []cluster.Member)

	Rules        tracking.Rules
	Skip         []string
	ProbeTimeout time.Duration
	BeforeStart  bool
}

// A Restarter has the state of this process in a rolling restart. Drained and the methods for requests are safe for
// concurrent use; only the loop calls the others.
type Restarter struct {
	c    Config
	link string // see startLink

	withdrawn     context.Context // done once this process exits in favour of its predecessor
	markWithdrawn context.CancelFunc

	departure *departure.Departure
	series    drainSeries
	drained   atomic.Pointer[outOfRotation] // nil unless a drain has made the health route fail
	attempt

	soak       turn.Soak
	readableAt time.Time // when it last asked the Readable hook
	confirmed  bool
}

// An attempt is what the old process remembers about its turn in one restart.
type attempt struct {
	id        string
	checkedAt time.Time
	failure   *tracking.Waiting
	busy      bool                 // the application delays the restart
	overruled string               // describes the work that has outlasted BusyTimeout
	file      decide.InstalledFile // zero unless the restart has Installed
	wasReady  bool                 // before the drain
	soaking   bool                 // checkSkippable has returned a wait
}

// New returns a Restarter that has observed nothing yet.
func New(c Config) *Restarter {
	r := &Restarter{c: c, link: startLink(c.Started), departure: departure.New(c.App)}
	r.withdrawn, r.markWithdrawn = context.WithCancel(context.Background())
	return r
}

// Observe adds this member's state in a rolling restart to v.Local.Restart, and calls the application's hooks if the
// member has the turn. unproven reports that this is a new process that has not yet stayed ready long enough, so its
// predecessor must keep standing by. Observe may shut such a process down.
func (r *Restarter) Observe(ctx context.Context, v *decide.View) (unproven bool) {
	restart := cmp.Or(v.Run.Restart, &tracking.Restart{})
	activeTurn := cmp.Or(restart.Turn, &tracking.Turn{}) // of any member
	if restart.ID != r.id {
		r.attempt = attempt{id: restart.ID} // forget the checks and failures of the last restart
	}
	r.observeBusy(v, restart)

	local := &v.Local.Restart
	local.Standby = r.c.Old.StandsBy()
	local.BeforeStart = r.c.BeforeStart
	local.Machine = r.c.Started.MachineBoot
	if drained := r.drained.Load(); drained != nil {
		local.DrainedFor = drained.id
		local.WarningLeft = max(0, time.Until(drained.noticedAt))
	}

	// A process that the turn has started reports what the restart has cut off, even if the restart has ended since.
	isOwn := activeTurn.Member == v.Self
	isNewProcess := isOwn && decide.Permitted(activeTurn) && activeTurn.OldBoot != v.Boot
	if isNewProcess {
		r.noteCut(ctx, decide.Cut{Text: r.c.App.TakeCut()})
	}

	// While this member has the turn, this process is either the new one, or the old one that is to be replaced.
	restartCtx := cutoff.Restart(ctx, restart.ID)
	hasTurn := isOwn && restart.InProgress() && !r.c.BeforeStart
	switch {
	case hasTurn && isNewProcess:
		r.observeNewProcess(restartCtx, v, restart)
	case hasTurn && activeTurn.State == tracking.Granted && r.failure == nil:
		// The old process checks itself only until it requests the permission to restart, or has failed.
		r.observeOldProcess(restartCtx, v, restart)
	}
	if restart.Installed && restart.InProgress() { // members start the file at their path, which may be another binary
		r.observeFile(ctx, local, activeTurn)
	}

	lease := r.departure.Lease()
	local.Nonce = lease.Nonce
	local.RequestAge = lease.Age()
	local.Failure = r.failure
	local.Confirmed = r.confirmed

	if r.confirmed || r.c.BeforeStart {
		return false
	}
	if !local.Standby { // no predecessor could take over
		return hasTurn && isNewProcess
	}
	return r.superviseUnproven(restartCtx, v, activeTurn, hasTurn)
}

// observeOldProcess checks this process, which has just got its turn, and adds to v what delays its restart.
func (r *Restarter) observeOldProcess(ctx context.Context, v *decide.View, current *tracking.Restart) {
	r.check(ctx, current)

	local := &v.Local.Restart
	if current.Installed && r.file.Digest == v.Local.Digest { // it already runs its file
		local.Obstacle = r.checkSkippable(ctx, current)
		return
	}
	local.Obstacle = r.askBusy(ctx)
	local.BusyLimit = r.c.App.BusyTimeout
	if local.Obstacle != nil {
		local.Fragile = len(r.c.Canary.OnlyFailing()) > 0 || r.c.Health.Failing(ctx)
	}
}

// Interrupt is called when the record cannot be read. MinHealthy then begins again.
func (r *Restarter) Interrupt() { r.soak = turn.Soak{} }

// write stores the run that edit derives from the current one, unless that is nil. Its view has only the run and time.
func (r *Restarter) write(ctx context.Context, edit func(*decide.View) *runstate.Run) error {
	return r.c.Record.Update(ctx, r.c.Record.ReadRun, func(v decide.View) (*runstate.Run, error) {
		v.Now = time.Now().UTC()
		return edit(&v), nil
	})
}

// check verifies that this member can be restarted, and sets r.failure if not. It does nothing if the last check is
// recent, or while the application is busy.
func (r *Restarter) check(ctx context.Context, current *tracking.Restart) {
	if r.busy || time.Since(r.checkedAt) < turn.RecheckAfter {
		return
	}
	r.c.Life.Expect(time.Minute + 2*r.c.ProbeTimeout) // each of the hooks has ten seconds
	r.fail(ctx, current, r.checkSelf(ctx, true, current, &r.file))
	r.checkedAt = time.Now()
}

// fail sets r.failure if err is a refusal.
func (r *Restarter) fail(ctx context.Context, current *tracking.Restart, err error) {
	var no *api.Refusal
	if !errors.As(err, &no) || ctx.Err() != nil {
		return
	}
	remedy := "fix that on " + r.c.Self + "; then run " + situation.RestartKind(current) + " again"
	hasCommand := len(no.Checks) > 0 && no.Checks[0].Fix.Command != ""
	if current.Installed || hasCommand {
		remedy = cmp.Or(no.Remedy, remedy)
	}

	outcome := "was not restarted"
	if current.Drain {
		outcome = "was not drained"
	}
	r.failure = r.waiting(no.Reason, outcome+", and keeps running: "+no.Message, remedy)
}
