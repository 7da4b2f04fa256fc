package record

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A Fleet has what a Record needs in a fleet. Both functions are required.
type Fleet struct {
	MinAvailable func(members int) int
	Swapped      func(old, next tracking.Run) // is told of each swap of the run by this process
	Seen         uint64                       // a revision of the run that an earlier process has read
	SeenMark     string                       // the random mark of that revision; "" if it is not known
}

const (
	maxTrail = 16 // marks in the run
	// haltLeap is added to the revision when a fleet is halted. So a member that was away meanwhile
	// does not find the same loss again.
	haltLeap = 1 << 20
)

// A mark names one swap of the run.
type mark struct {
	rev    uint64
	random string // "" if it is not known
}

// LastMark returns the random mark of the swap that has written r; "" if it has none.
func LastMark(r tracking.Run) string {
	if trail := r.Fleet.Trail; len(trail) > 0 {
		return trail[len(trail)-1]
	}
	return ""
}

// isAncestorOf reports whether r has come from the swap m, as far as its trail tells.
func (m mark) isAncestorOf(r tracking.Run) bool {
	if r.Rev < m.rev {
		return false
	}
	trail, since := r.Fleet.Trail, r.Rev-m.rev
	return m.random == "" || since >= uint64(len(trail)) || trail[uint64(len(trail))-1-since] == m.random
}

// lastSeen returns the latest swap that this process knows. Call it before the run is loaded: another
// goroutine may see a later one meanwhile.
func (r *Record) lastSeen() mark {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.seen
}

// markSeen notes run as seen, unless a later one is.
func (r *Record) markSeen(run tracking.Run) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if run.Rev > r.seen.rev {
		r.seen = mark{run.Rev, LastMark(run)}
	}
}

// extendTrail marks next, which is about to replace the run of v. Whatever is written over lost commits
// halts the fleet.
func extendTrail(v decide.View, next *tracking.Run) {
	trail := v.Run.Fleet.Trail
	if v.Rewound {
		if next.Fleet.Halted == "" {
			v.Halt(next)
		}
		next.Rev, trail = next.Rev+haltLeap, nil
	}
	next.Fleet.Trail = append(slices.Clone(trail[max(0, len(trail)-maxTrail+1):]), rand.Text()[:6])
}

// readShared is ReadAll by one cache for all requests. Otherwise each look at the status would read the
// report of every member.
func (r *Record) readShared(ctx context.Context) (decide.View, error) {
	var c *Reader
	select {
	case c = <-r.shared:
		defer func() { r.shared <- c }()
	case <-ctx.Done():
		return decide.View{}, context.Cause(ctx)
	}
	if err := c.refresh(ctx); err != nil {
		return decide.View{}, err
	}
	v, err := c.read(ctx, true)
	if err != nil {
		c.Invalidate()
	}
	v.Reports, v.Codec = maps.Clone(v.Reports), nil // the caller may change the first, and the second is not for two
	return v, err
}

// refresh marks as stale all that has changed until now.
func (c *Reader) refresh(ctx context.Context) error {
	store := c.record.c.Store
	_, now, err := store.Wait(ctx, "")
	if err != nil || now == c.position {
		return err
	}
	var keys []string
	if c.position != "" {
		limit, cancel := context.WithTimeout(ctx, time.Second) // positions may differ without a change
		defer cancel()
		if changed, later, err := store.Wait(limit, c.position); err == nil {
			keys, now = changed, later
		}
	}
	c.position = now
	c.markStale(keys)
	return nil
}

// Report reads the report of one member.
func (r *Record) Report(ctx context.Context, id string) (tracking.Report, error) {
	data, _, err := r.c.Store.Load(ctx, tracking.MemberKey(id))
	if err != nil {
		return tracking.Report{}, err
	}
	return tracking.DecodeReport(data)
}
