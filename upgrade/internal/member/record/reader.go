package record

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A Reader caches the record for one goroutine. It reads a key again only after the store has
// reported a change of it. In a large cluster most changes are reports of other members, and only
// the leader needs those.
type Reader struct {
	record *Record

	position tracking.Revision // every change up to here is cached or marked stale; "" if unknown
	allStale bool
	stale    map[string]bool // keys that have changed since they were read

	codec   runstate.RunCodec
	run     runstate.Run
	runRev  tracking.Revision
	rewound bool // run lacks a write that this process has seen
	plan    runstate.Plan
	reports map[string]runstate.Report
	members []cluster.Member // the members whose reports are all cached or marked stale

	matchingPlan string // ID of the plan that is known to list exactly those members
	size         int    // the most members that Read has seen
	leads        bool   // this member led at the last read

	idleFor, pollInterval, debounce time.Duration // see decide.View.Polling
}

// NewReader returns a Reader with an empty cache.
func (r *Record) NewReader() *Reader {
	return &Reader{record: r, allStale: true, stale: map[string]bool{}, reports: map[string]runstate.Report{}}
}

// ReadAll reads the run, the members, the plan and all reports. Now and Local of the view are zero.
func (r *Record) ReadAll(ctx context.Context) (decide.View, error) {
	if r.c.Fleet != nil {
		return r.readShared(ctx)
	}
	return r.NewReader().read(ctx, true)
}

// ReadRun returns a view that contains only the run, which is enough to pass to Update.
func (r *Record) ReadRun(ctx context.Context) (decide.View, error) { return r.NewReader().readRun(ctx) }

// Read returns what this member needs for its next decision: the run, the members and its own
// report; if it leads, also the plan and all reports. Now and Local of the view are zero.
func (c *Reader) Read(ctx context.Context) (decide.View, error) {
	select {
	case <-c.record.wakeup: // this read covers it
		c.InvalidateRun()
	default:
	}
	c.record.c.Life.Expect(time.Duration(c.size) * reportTime)
	defer c.record.c.Life.Expect(0)
	v, err := c.read(ctx, false)
	c.size = max(c.size, len(v.Members))
	return v, err
}

// reportTime is how long Read may take per member, because a new leader reads every report.
const reportTime = 100 * time.Millisecond

// ReadOwn is like Read, for goroutines other than the control loop. It does not consume a pending Wake, or set the
// loop's deadline.
func (c *Reader) ReadOwn(ctx context.Context) (decide.View, error) { return c.read(ctx, false) }

// InvalidateOwn makes the next Read reload the run and this member's report, which this member may just have written.
func (c *Reader) InvalidateOwn() {
	c.markStale([]string{runstate.KeyRun, runstate.MemberKey(c.record.c.Self)})
}

// Invalidate empties the cache.
func (c *Reader) Invalidate() {
	c.allStale = true
	c.position = ""
}

// InvalidateRun makes the next Read ask the store for the run.
func (c *Reader) InvalidateRun() { c.stale[runstate.KeyRun] = true }

// markStale makes the next read reload keys from the store, or all keys if keys is nil.
func (c *Reader) markStale(keys []string) {
	if keys == nil {
		c.allStale = true
	}
	for _, k := range keys {
		// No step depends on other keys.
		if k == runstate.KeyRun || k == runstate.KeyPlan || strings.HasPrefix(k, runstate.KeyMember) {
			c.stale[k] = true
		}
	}
}

// read returns a view with the run, the members and this member's report. On the leader, or with allReports, it adds
// the plan and all reports.
func (c *Reader) read(ctx context.Context, allReports bool) (decide.View, error) {
	v, err := c.readRun(ctx)
	if err != nil {
		return v, err
	}
	v.Members, err = c.record.Members(ctx, &v.Run)
	if err != nil {
		return v, err
	}
	if v.Fleet {
		v.MinAvailable = c.record.c.Fleet.MinAvailable(len(v.Members))
	}
	err = c.readPlanAndReports(ctx, &v, allReports)
	return v, err
}

// readRun returns a view with only the run, which it reloads if the cached one is stale. In a fleet, it also detects
// whether the database has lost writes.
func (c *Reader) readRun(ctx context.Context) (decide.View, error) {
	if c.allStale {
		c.applyInvalidation()
	}

	v := decide.View{Self: c.record.c.Self, Boot: c.record.c.Boot, Fleet: c.record.c.Fleet != nil}
	if c.stale[runstate.KeyRun] {
		if err := c.reloadRun(ctx); err != nil {
			return v, err
		}
	}

	v.Run = c.run
	v.Rev = c.runRev
	v.Codec = &c.codec
	v.Rewound = c.rewound
	return v, nil
}

// applyInvalidation carries out a pending invalidation of the whole cache, so that everything is read again.
func (c *Reader) applyInvalidation() {
	clear(c.stale)
	clear(c.reports)
	c.members = nil
	c.stale[runstate.KeyRun] = true
	c.stale[runstate.KeyPlan] = true
	c.allStale = false
}

// reloadRun loads the run from the store into the cache.
func (c *Reader) reloadRun(ctx context.Context) error {
	seen := c.record.lastSeen() // taken before the load, so that a write during the load is not mistaken for a lost one
	data, rev, err := c.record.c.Store.Load(ctx, runstate.KeyRun)
	if err != nil {
		return fmt.Errorf("upgrade: read the run: %w", err)
	}

	// Decode the run only if this process does not have that revision yet. An empty revision identifies no run.
	written, writtenRev := c.record.Written()
	switch {
	case rev != "" && rev == c.runRev:
		// The cached run is still current.
	case rev != "" && rev == writtenRev:
		// There is no need to decode our own write.
		c.run = written
	default:
		c.run, err = c.codec.Decode(data)
		if err != nil {
			c.runRev = "" // the failed Decode has overwritten the cached run
			return err
		}
	}
	c.runRev = rev

	// The database of a fleet may have lost a write that this process has seen.
	inFleet := c.record.c.Fleet != nil
	c.rewound = inFleet && !seen.isAncestorOf(c.run)
	if inFleet && !c.rewound {
		c.record.markSeen(c.run)
	}

	delete(c.stale, runstate.KeyRun)
	return nil
}

// readPlanAndReports adds the plan and all reports to v, reloading the stale ones. Without allReports, a follower gets
// only its own report.
func (c *Reader) readPlanAndReports(ctx context.Context, v *decide.View, allReports bool) error {
	c.leads = v.Leads()
	evictedIDs := c.evictStaleReports()
	v.Reports = c.reports // v shares the cache, which the calls below fill

	if !c.leads && !allReports {
		c.dropLeaderCache()
		return c.readReport(ctx, v.Self)
	}

	if err := c.readPlan(ctx, v); err != nil {
		return err
	}

	slices.Sort(evictedIDs) // so that a simulation can be repeated
	for _, id := range evictedIDs {
		if err := c.readReport(ctx, id); err != nil {
			return err
		}
	}

	// The cache has the reports of c.members. If the membership has changed, the reports of new members are missing.
	sameMembers := slices.EqualFunc(c.members, v.Members, func(a, b cluster.Member) bool { return a.ID == b.ID })
	if !sameMembers {
		return c.adoptMembers(ctx, v)
	}

	// The members are unchanged, so an earlier comparison with the plan still holds. AsPlanned saves repeating it.
	v.AsPlanned = c.planListsMembers(v)
	return nil
}

// dropLeaderCache drops the plan and the other members' reports, which a follower does not keep up to date.
func (c *Reader) dropLeaderCache() {
	c.plan = runstate.Plan{}
	c.members = nil
	if len(c.reports) > 1 {
		clear(c.reports)
	}
}

// planListsMembers reports whether the plan of v lists exactly the members of v. It caches a successful comparison.
func (c *Reader) planListsMembers(v *decide.View) bool {
	if c.matchingPlan != v.Plan.ID && v.PlannedMembers() {
		c.matchingPlan = v.Plan.ID
	}
	return v.Plan.ID != "" && c.matchingPlan == v.Plan.ID
}

// evictStaleReports removes the reports that have changed from the cache, and returns the IDs of their members.
func (c *Reader) evictStaleReports() []string {
	var evicted []string
	for id := range c.reports {
		if c.stale[runstate.MemberKey(id)] {
			evicted = append(evicted, id)
			delete(c.reports, id)
		}
	}
	maps.DeleteFunc(c.stale, func(key string, _ bool) bool { return strings.HasPrefix(key, runstate.KeyMember) })
	return evicted
}

// readPlan adds the plan of v.Run to v, if it has one. It reloads the plan if necessary.
func (c *Reader) readPlan(ctx context.Context, v *decide.View) error {
	planMissing := v.Run.Status == tracking.Working && c.plan.Run != v.Run.ID
	if c.stale[runstate.KeyPlan] || planMissing {
		data, _, err := c.record.c.Store.Load(ctx, runstate.KeyPlan)
		if err != nil {
			return fmt.Errorf("upgrade: read the plan: %w", err)
		}
		c.plan, err = runstate.DecodePlan(data)
		if err != nil {
			return err
		}
		delete(c.stale, runstate.KeyPlan)
	}

	// The stored plan may belong to an earlier run.
	if c.plan.Run == v.Run.ID && v.Run.Status != tracking.None {
		v.Plan = c.plan
	}
	return nil
}

// adoptMembers fills the cache with the reports of v.Members, after the membership has changed.
func (c *Reader) adoptMembers(ctx context.Context, v *decide.View) error {
	if v.Fleet {
		// The reports of departed members are deleted, which Wait need not report.
		maps.DeleteFunc(c.reports, func(id string, _ runstate.Report) bool {
			_, isMember := v.MemberOf(id)
			return !isMember
		})
	}

	for _, m := range v.Members {
		if err := c.readReport(ctx, string(m.ID)); err != nil {
			return err
		}
	}
	c.members = v.Members
	c.matchingPlan = ""
	return nil
}

// readReport reads the report of the member id, unless it is cached.
func (c *Reader) readReport(ctx context.Context, id string) error {
	if _, cached := c.reports[id]; cached {
		return nil
	}

	data, rev, err := c.record.c.Store.Load(ctx, runstate.MemberKey(id))
	if err != nil {
		return fmt.Errorf("upgrade: read the report of %s: %w", id, err)
	}

	// There is no need to decode our own write.
	if id == c.record.c.Self && rev != "" {
		if written, writtenRev := c.record.writtenReport(); rev == writtenRev {
			c.reports[id] = written
			return nil
		}
	}

	report, err := runstate.DecodeReport(data)
	if err == nil {
		c.reports[id] = report
	}
	return err
}
