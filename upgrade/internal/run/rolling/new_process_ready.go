package rolling

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// superviseUnproven reports whether this is a new process that has not yet stayed ready long enough. If it has lost its
// turn or run out of time, and its predecessor can take over, superviseUnproven shuts it down.
func (r *Restarter) superviseUnproven(ctx context.Context, v *decide.View, currentTurn *tracking.Turn,
	role turnRole) (unproven bool) {
	if r.confirmed || r.c.BeforeStart {
		return false
	}
	if !v.Local.Restart.Standby { // no predecessor could take over
		return role == roleNewProcess
	}

	// The predecessor stands by. This process may go on while it has the turn, and time is left.
	mayGoOn := role != roleNone && !v.GivesUpRestart() && time.Since(r.c.Started.At) < currentTurn.Confirm
	if mayGoOn {
		return true
	}
	if marks := r.c.Started.Barrier(); marks.From != "" && marks.Check(currentTurn.From, marks.From) != nil {
		return false // the predecessor cannot use the data any more, so this process has to stay
	}
	r.withdraw(ctx)
	return true
}

// observeNewProcess adds to v whether this process, which its turn has started, is ready.
func (r *Restarter) observeNewProcess(ctx context.Context, v *decide.View, current *tracking.Restart) {
	if current.Installed && current.Turn.Digest == v.Local.Digest {
		r.recordReadable(ctx, v, current.Turn.From)
	}
	v.Local.Restart.Obstacle = r.checkNewProcess(ctx, current)
	if r.c.Started.Booted && replica.Advancing() {
		v.Local.Restart.Replayed = time.Since(r.c.Started.At)
	}
}

// checkNewProcess returns why this newly restarted process is not ready, or nil if it is. It sets r.confirmed once the
// process has been ready for MinHealthy.
func (r *Restarter) checkNewProcess(ctx context.Context, current *tracking.Restart) *tracking.Waiting {
	if r.confirmed {
		return nil
	}
	ctx, cancel := wait.Within(ctx, limits.ReadyTimeout)
	defer cancel()

	notReady := func(reason, state string, err error) *tracking.Waiting {
		r.readySince = time.Time{}
		return r.waiting(reason, "has a new process that "+state+": "+err.Error(), "look at the log of "+r.c.Self)
	}
	if err := r.c.Cluster.Sync(ctx); err != nil {
		return notReady(reasons.CatchingUp, "is catching up", err)
	}
	if err := r.c.Health.Ready(ctx); err != nil {
		return notReady(reasons.ReadyHookNotReady, "is not ready", err)
	}

	if r.readySince.IsZero() {
		r.readySince = time.Now()
	}
	minHealthy := current.Rules.MinHealthy
	if current.Wish == tracking.Cancel { // a cancelled restart must end soon, since a rollback may be waiting
		minHealthy = min(minHealthy, decide.CancelGrace)
	}

	// r.withdrawn is done once this process exits in favor of its predecessor. Such a process is never confirmed.
	r.confirmed = time.Since(r.readySince) >= minHealthy && r.withdrawn.Err() == nil
	return nil
}
