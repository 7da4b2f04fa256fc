package upgrade

import (
	"context"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// observe returns a fresh view of the cluster for an operator's request. It reads the whole record.
func (o *Orchestrator) observe(ctx context.Context) (decide.View, error) {
	return o.observeBy(ctx, func(ctx context.Context) (decide.View, error) {
		return readOrRefuse(ctx, o, o.record.ReadAll)
	})
}

// readOrRefuse calls read, but gives up after a while if this process has never caught up with a leader. The store
// would wait for an election, which in a cold start needs the operator.
func readOrRefuse[T any](ctx context.Context, o *Orchestrator, read func(context.Context) (T, error)) (T, error) {
	if o.fleet != nil || o.health.CaughtUp(ctx, 0) {
		return read(ctx)
	}

	limited, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	result, err := read(limited)
	timedOut := limited.Err() != nil && ctx.Err() == nil
	if err != nil && timedOut {
		return result, o.requests.CatchingUp()
	}
	return result, err
}

// observeOwn is a cheaper observe, for work that all members may do concurrently. It reads the reports of other members
// only on the leader.
func (o *Orchestrator) observeOwn(ctx context.Context) (decide.View, error) {
	return o.observeBy(ctx, o.record.NewReader().ReadOwn)
}

// observeBy calls read for a view of the shared record, and adds the local state of this member's components.
func (o *Orchestrator) observeBy(ctx context.Context, read func(context.Context) (decide.View, error)) (decide.View, error) {
	v, err := read(ctx)
	if err != nil {
		return v, err
	}

	if binary := o.started.Program; binary.Path != "" { // without a path the checks refuse every run
		digest, err := binary.Digest(ctx)
		if err != nil {
			return v, err
		}
		v.Local.Digest = string(digest)
	}

	o.requests.Remember(&v)
	v.Now = time.Now().UTC()

	// Each component fills its fields of v.Local under its own lock, so the result is not atomic. That is safe:
	//   - Only the control loop acts on v.Local.
	//   - Only staging changes its state outside that loop, and its fields do not depend on the others.
	o.staging.Observe(&v)
	o.turn.Observe(&v)
	for _, old := range o.old.Running() {
		v.Local.OldProcessRunning = true
		if old.Accepting {
			v.Local.ServedBy = old.Version
		}
	}
	v.Local.Standing = o.standing()
	o.timers.observe(&v)
	o.peers.ObserveLeader(&v)
	o.health.Observe(&v.Run)
	v.Local.ReadinessWaived = health.Waives(v.Run)
	v.Local.Withheld = o.fleet != nil && o.fleet.Withheld()
	return v, nil
}

// standing returns this member's condition for its reports: whether its replica has stopped applying the log or is
// damaged, and how a new binary has fared as the leader. A non-empty result carries this process's ID, so that readers
// ignore it after a restart.
func (o *Orchestrator) standing() runstate.Standing {
	s := runstate.Standing{Stalled: o.progress.Stalled(), Damaged: o.integrity.Damaged()}
	o.successor.Report(&s)
	if s != (runstate.Standing{}) {
		s.Boot = o.started.BootID
	}
	return s
}

// probeUnhealthy directly queries the members that the membership reports as unhealthy, because it may not have noticed
// their recovery yet. It marks one as healthy in v if counts returns true for its report, and returns the IDs of the
// others that respond.
func (o *Orchestrator) probeUnhealthy(ctx context.Context, v *decide.View, counts func(peerapi.Report) bool) []string {
	return o.peers.ProbeUnhealthy(ctx, v, o.Internal().PeerReport, counts)
}

// timers wraps decide.Timers with the real clock and a lock, because the loop and the requests share it.
type timers struct {
	mu sync.Mutex
	t  decide.Timers
}

// observe advances the timers to now, and stores their elapsed and remaining times in v.
func (t *timers) observe(v *decide.View) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.t.Observe(time.Now(), v)
}

// interrupt notes that a step of the loop has failed, so that the time until the next observe counts toward no timeout.
func (t *timers) interrupt() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.t.Interrupt()
}
