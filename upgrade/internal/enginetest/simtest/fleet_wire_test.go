package simtest

import (
	"context"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// A wire is the backend as one process reaches it: calls of the record take time, hang while the process is frozen,
// and are watched.
type wire struct {
	upgrade.Fleet
	p *fleetProcess
}

func (w wire) Record() tracking.Store { return wiredRecord{w.Fleet.Record(), w.p} }

func (w wire) Join(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership {
	return wiredMembers{w.Fleet.Join(ctx, id, keys), w.p}
}

// travel simulates the latency of a backend call. It returns no error, because the backend itself refuses a finished
// ctx and a dead process.
func (p *fleetProcess) travel(ctx context.Context) {
	var d time.Duration
	p.s.f.locked(func() { d = p.s.takes(p.s.f.slowest) })
	_ = wait.For(ctx, d)
	p.awake(ctx)
}

// awake returns when the process is not frozen.
func (p *fleetProcess) awake(ctx context.Context) {
	var thawed chan struct{}
	if p.s.f.locked(func() { thawed = p.thawed }); thawed != nil {
		select {
		case <-thawed:
		case <-p.died:
		case <-ctx.Done():
		}
	}
}

type wiredRecord struct {
	tracking.Store
	p *fleetProcess
}

func (r wiredRecord) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	r.p.travel(ctx)
	return r.Store.Load(ctx, key)
}

func (r wiredRecord) Wait(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
	r.p.travel(ctx)
	return r.Store.Wait(ctx, since)
}

func (r wiredRecord) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (rev tracking.Revision, err error) {
	r.p.travel(ctx)
	f := r.p.s.f
	f.locked(func() {
		if rev, err = r.Store.Swap(ctx, key, old, value); err == nil && key == runstate.KeyRun {
			f.swapped(r.p, value)
		}
	})
	return rev, err
}

type wiredMembers struct {
	cluster.Membership
	p *fleetProcess
}

// viewsKept exceeds the number of member lists that a process reads between its loop's observation and the next swap.
const viewsKept = 8

func (m wiredMembers) Members(ctx context.Context) ([]cluster.Member, error) {
	p := m.p
	p.awake(ctx)
	members, err := m.Membership.Members(ctx)
	if err == nil {
		p.s.f.locked(func() { p.views = append(p.views[max(0, len(p.views)-viewsKept+1):], slices.Clone(members)) })
	}
	return members, err
}
