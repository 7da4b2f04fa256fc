package upgrade

import (
	"context"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// observe reads the whole record anew, for a request.
func (o *Orchestrator) observe(ctx context.Context) (decide.View, error) {
	return o.observeBy(ctx, o.record.ReadAll)
}

// observeOwn is observe for what every member may do at once: only the leader reads the reports of others.
func (o *Orchestrator) observeOwn(ctx context.Context) (decide.View, error) {
	return o.observeBy(ctx, o.record.NewReader().ReadOwn)
}

// observeBy completes the view that read returns with what the parts know.
//
// Each part fills its own fields of Local under its own lock, so the view is not of one instant.
// That is safe: only the loop acts on Local, and outside the loop only staging changes its fields,
// none of which has to agree with one of another part.
func (o *Orchestrator) observeBy(ctx context.Context, read func(context.Context) (decide.View, error)) (decide.View, error) {
	v, err := read(ctx)
	if err != nil {
		return v, err
	}
	if p := o.started.Program; p.Path != "" { // without a path the checks refuse every run
		digest, err := p.Digest(ctx)
		if err != nil {
			return v, err
		}
		v.Local.Program = string(digest)
	}
	v.Now = time.Now().UTC()
	o.staging.Observe(&v)
	o.turn.Observe(&v)
	v.Local.OldRuns, v.Local.Standing = len(o.old.Running()) > 0, o.standing()
	o.timers.observe(&v)
	o.peers.ObserveLeader(v)
	o.health.Observe(v.Run)
	v.Local.Waived, v.Local.Withheld = health.Waives(v.Run), o.fleet != nil && o.fleet.Withheld()
	return v, nil
}

// standing returns what this member reports about its replica and its leadership.
func (o *Orchestrator) standing() tracking.Standing {
	s := tracking.Standing{Stalled: o.progress.Stalled(), Damaged: o.integrity.Damaged()}
	if o.successor.Report(&s); s != (tracking.Standing{}) {
		s.Boot = o.started.BootID
	}
	return s
}

// update changes the run as edit says: see record.Record.Request.
func (o *Orchestrator) update(ctx context.Context, edit func(decide.View) (*tracking.Run, error)) error {
	return o.record.Request(ctx, o.observe, edit)
}

// probeUnhealthy asks the members that the membership calls unhealthy: see peer.Others.ProbeUnhealthy.
func (o *Orchestrator) probeUnhealthy(ctx context.Context, v *decide.View, counts func(PeerReport) bool) []string {
	return o.peers.ProbeUnhealthy(ctx, v, o.PeerReport, counts)
}

// askVersions brings v up to date with what the members run and keep: see peer.Others.Versions.
func (o *Orchestrator) askVersions(ctx context.Context, v decide.View) map[string]PeerReport {
	own := v.Reports[v.Self]
	own.Keeps = o.binaries.Kept()
	v.Reports[v.Self] = own
	return o.peers.Versions(ctx, v)
}

// timers are decide.Timers on the real clock, shared by the loop and the requests.
type timers struct {
	mu sync.Mutex
	t  decide.Timers
}

func (t *timers) observe(v *decide.View) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.t.Observe(time.Now(), v)
}

func (t *timers) interrupt() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.t.Interrupt()
}
