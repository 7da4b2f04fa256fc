// Package rolling implements one member's part in a rolling restart or a drain, which install nothing. Package decide
// chooses the steps. All shared state is in runstate.Run.Restart, and none is in the journal: a new process learns from
// the record that it has a turn, and from the status files of package oldfile that its predecessor stands by.
package rolling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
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

	stage      string // changes whenever the restart makes progress
	stageSince time.Time
	stagger    stagger
	series     drainSeries

	departure *departure.Departure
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
	r.observeTimes(local, restart, activeTurn)
	local.Standby = r.c.Old.StandsBy()
	local.BeforeStart = r.c.BeforeStart
	local.Machine = r.c.Started.MachineBoot

	// A process that the turn has started reports what the restart has cut off, even if the restart has ended since.
	if startedByTurn(v, activeTurn) {
		r.noteCut(ctx, r.c.App.TakeCut())
	}

	// While this member has the turn, this process is either the new one, or the old one that is to be replaced.
	restartCtx := cutoff.Restart(ctx, restart.ID)
	role := r.roleInTurn(v, restart, activeTurn)
	switch {
	case role == roleNewProcess:
		r.observeNewProcess(restartCtx, v, restart)
	case role == roleOldProcess && activeTurn.State == tracking.Granted && r.failure == nil:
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
	return r.superviseUnproven(restartCtx, v, activeTurn, role)
}

// A turnRole is the part that this process plays in the current turn of a rolling restart.
type turnRole int

const (
	roleNone       turnRole = iota // another member has the turn, no member has, or the application has not started
	roleOldProcess                 // the process that the turn is to restart
	roleNewProcess                 // the process that the turn has started
)

// roleInTurn returns the part that this process plays in currentTurn, the turn of the restart current.
func (r *Restarter) roleInTurn(v *decide.View, current *tracking.Restart, currentTurn *tracking.Turn) turnRole {
	hasTurn := currentTurn.Member == v.Self && current.InProgress() && !r.c.BeforeStart
	switch {
	case !hasTurn:
		return roleNone
	case startedByTurn(v, currentTurn):
		return roleNewProcess
	}
	return roleOldProcess
}

// startedByTurn reports whether currentTurn has permitted an earlier process of this member to restart.
func startedByTurn(v *decide.View, currentTurn *tracking.Turn) bool {
	return currentTurn.Member == v.Self && decide.Permitted(currentTurn) && currentTurn.OldBoot != v.Boot
}

// observeTimes adds to local how long the restart has been in its current stage, and what is left of the stagger and of
// a drain's warning to load balancers.
func (r *Restarter) observeTimes(local *decide.LocalRestart, current *tracking.Restart, currentTurn *tracking.Turn) {
	local.StaggerLeft = r.stagger.left(current)

	busy := currentTurn.Waiting != nil && currentTurn.Waiting.Reason == reasons.MemberBusy
	stage := fmt.Sprint(current.ID, current.Done, decide.Permitted(currentTurn), busy)
	if current.Drain { // each of its states has a limit of its own
		stage += string(currentTurn.State)
	}
	if stage != r.stage || local.StaggerLeft > 0 { // the stagger does not count against a time limit
		r.stage = stage
		r.stageSince = time.Now()
	}
	local.Elapsed = time.Since(r.stageSince)

	if drained := r.drained.Load(); drained != nil {
		local.DrainedFor = drained.id
		local.WarningLeft = max(0, time.Until(drained.noticedAt))
	}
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

// Interrupt is called when the record cannot be read. It restarts the time limits, since no member could make progress.
func (r *Restarter) Interrupt() {
	r.stage = ""
	r.soak = turn.Soak{}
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
