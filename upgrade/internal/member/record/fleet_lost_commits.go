package record

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A Fleet holds the additional settings of a Record in a fleet. Both functions are required.
type Fleet struct {
	MinAvailable func(members int) int
	Swapped      func(old, next runstate.Run) // called after each write of the run by this process
	Seen         uint64                       // a revision of the run that an earlier process has read
	SeenMark     string                       // the random mark of that revision; "" if it is not known
}

const (
	maxTrail = 16 // how many marks the run keeps
	// haltLeap is added to the revision when a fleet is halted, so that a member that was down meanwhile does not
	// detect the same loss again.
	haltLeap = 1 << 20
)

// A mark identifies one write of the run. Each write appends a random string to a list in the run, its trail. If a
// known mark is missing from the trail, the database has lost commits.
type mark struct {
	rev    uint64
	random string // "" if it is not known
}

// LastMark returns the random string that identifies the latest write of r, or "" if r has none. A member remembers it
// to detect if the fleet's database later loses that write.
func LastMark(r *runstate.Run) string {
	if trail := r.Fleet.Trail; len(trail) > 0 {
		return trail[len(trail)-1]
	}
	return ""
}

// isAncestorOf reports whether r descends from the write m. If it does not, the database has lost that write. A write
// that is too old for the trail of r counts as an ancestor.
func (m mark) isAncestorOf(r runstate.Run) bool {
	if r.Rev < m.rev {
		return false
	}

	trail := r.Fleet.Trail
	since := r.Rev - m.rev
	if m.random == "" || since >= uint64(len(trail)) {
		return true // there is nothing to compare
	}
	return trail[uint64(len(trail))-1-since] == m.random
}

// lastSeen returns the latest write of the run that this process has seen, for detecting a database that has lost
// writes. Call it before loading the run, because another goroutine may see a later write meanwhile.
func (r *Record) lastSeen() mark {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.seen
}

// markSeen records run as the latest revision that this process has seen, unless it has seen a later one. A later read
// that lacks this revision shows that the database has lost writes.
func (r *Record) markSeen(run runstate.Run) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if run.Rev > r.seen.rev {
		r.seen = mark{run.Rev, LastMark(&run)}
	}
}

// extendTrail appends a random mark to next, which is about to replace v.Run, so that members can detect if the
// database loses this write. If v shows that commits were already lost, it also halts the fleet's upgrades.
func extendTrail(v *decide.View, next *runstate.Run) {
	trail := v.Run.Fleet.Trail
	if v.Rewound {
		if next.Fleet.Halted == "" {
			v.Halt(next)
		}
		// Skip far ahead, so that a member that was down meanwhile does not detect the same loss again.
		next.Rev += haltLeap
		trail = nil
	}

	kept := trail[max(0, len(trail)-maxTrail+1):] // leaves space for the new mark
	next.Fleet.Trail = append(slices.Clone(kept), rand.Text()[:6])
}

// readShared reads the run, the members, the plan and all reports in a fleet. All requests take turns using one Reader,
// because without its cache each status request would read every member's report.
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
	const allReports = true
	v, err := c.read(ctx, allReports)
	if err != nil {
		c.Invalidate()
	}

	// The caller may modify Reports, and Codec cannot be shared.
	v.Reports = maps.Clone(v.Reports)
	v.Codec = nil
	return v, err
}

// refresh asks the store which keys have changed since the Reader last checked, and marks them to be reloaded by the
// next read.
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
			keys = changed
			now = later
		}
	}
	c.position = now
	c.markStale(keys)
	return nil
}

// Report reads the report of one member.
func (r *Record) Report(ctx context.Context, id string) (runstate.Report, error) {
	data, _, err := r.c.Store.Load(ctx, runstate.MemberKey(id))
	if err != nil {
		return runstate.Report{}, err
	}
	return runstate.DecodeReport(data)
}
