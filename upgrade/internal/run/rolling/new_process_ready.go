package rolling

import (
	"context"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// superviseUnproven shuts this new process down, beside which its predecessor stands by, if it has lost its turn or run
// out of time. It reports whether the predecessor is still needed.
func (r *Restarter) superviseUnproven(ctx context.Context, v *decide.View, currentTurn *tracking.Turn,
	hasTurn bool) (unproven bool) {
	mayGoOn := hasTurn && !v.GivesUpRestart() && time.Since(r.c.Started.At) < currentTurn.Confirm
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
	v.Local.Restart.Obstacle = r.checkNewProcess(ctx, current, v.Leaving().Routes)
	if r.c.Started.Booted && replica.Advancing() {
		v.Local.Restart.Replayed = time.Since(r.c.Started.At)
	}
}

// checkNewProcess returns what keeps this newly restarted process from passing the health gate, or nil if only time is
// missing. routes are those that the old process served. It sets r.confirmed once the process has passed.
func (r *Restarter) checkNewProcess(ctx context.Context, current *tracking.Restart,
	routes []runstate.ServedRoute) *tracking.Waiting {
	if r.confirmed {
		return nil
	}
	r.c.Canary.Expect(routes)

	minHealthy := current.Rules.MinHealthy
	if current.Wish == tracking.Cancel { // a cancelled restart must end soon, since a rollback may be waiting
		minHealthy = min(minHealthy, decide.CancelGrace)
	}

	reason, problem := r.c.CheckServing(ctx, turn.HealthCriteria{InCluster: true, MustBeReady: true})
	soaked := r.soak.Note(reason == "", minHealthy)
	if reason != "" {
		return r.waiting(reason, "has a new process that "+problem.Why, "look at the log of "+r.c.Self)
	}

	// r.withdrawn is done once this process exits in favor of its predecessor. Such a process is never confirmed.
	if !soaked || r.withdrawn.Err() != nil {
		return nil
	}

	if failing := r.c.Canary.OnlyFailing(); len(failing) > 0 {
		return r.waiting(reasons.RequestsFail,
			"has restarted, and since then only fails or hangs on "+describeRoutes(failing)+" that it served before",
			"look at the log of "+r.c.Self+", fix the cause, and restart it; or accept it with resume")
	}
	r.c.Canary.Expect(nil)
	r.confirmed = true
	return nil
}

// describeRoutes counts the routes with the given names, and names the first that is not masked.
func describeRoutes(names []string) string {
	text := humanize.Count(len(names), "route", "routes")
	if named := slices.DeleteFunc(names, traffic.IsMasked); len(named) > 0 {
		text += " (" + named[0] + ")"
	}
	return text
}

// servedRoutes returns the routes that the next process of this member has to serve in the restart current.
func (r *Restarter) servedRoutes(current *tracking.Restart) []runstate.ServedRoute {
	if slices.Contains(current.Overrides, api.CheckCanary) {
		return nil
	}
	return r.c.Canary.ServedRoutes()
}
