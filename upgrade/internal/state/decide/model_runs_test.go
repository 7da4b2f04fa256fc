package decide

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

var modelFlag = flag.String("upgrade.model", "", "large: search the larger models as well, for minutes")

// Sizes of searches.
const (
	small  = iota // with the race detector as well
	middle        // from the ci tier on
	slow          // in the proof tier
	large         // with -upgrade.model=large
)

func TestModel(t *testing.T) {
	for _, c := range []struct {
		modelConfig
		size int
	}{
		{modelConfig{members: 1}, small},
		{modelConfig{members: 1, budget: budgets{crash: 2, cancel: 1, retry: 1}}, small},
		{modelConfig{members: 1, budget: budgets{crash: 1, cancel: 1, retry: 1, fail: 1}}, small},
		{modelConfig{members: 1, budget: budgets{back: 1}}, small},
		{modelConfig{members: 1, budget: budgets{back: 1, crash: 2, retry: 1}}, middle},
		{modelConfig{members: 1, budget: budgets{back: 1, crash: 1, cancel: 1, fail: 1}}, middle},
		{modelConfig{members: 1, budget: budgets{now: 1, crash: 1, cancel: 1, retry: 1}}, middle},
		{modelConfig{members: 3, budget: budgets{now: 1}}, middle},
		{modelConfig{members: 3, earlier: true, budget: budgets{now: 1}}, middle},
		{modelConfig{members: 3, earlier: true, budget: budgets{now: 1, move: 1}}, slow},
		{modelConfig{members: 3, budget: budgets{now: 1, cancel: 1}}, slow},
		{modelConfig{members: 3, cached: true, budget: budgets{now: 1, move: 1}}, slow},
		{modelConfig{members: 3, stray: true, budget: budgets{now: 1, fail: 1}}, slow},
		{modelConfig{members: 3, budget: budgets{now: 1, crash: 1}}, slow},
		{modelConfig{members: 3, budget: budgets{now: 1, retry: 1, move: 1}}, large},
		{modelConfig{members: 1, budget: budgets{manual: 1, crash: 1, cancel: 1, retry: 1}}, middle},
		{modelConfig{members: 3, budget: budgets{manual: 1}}, slow},
		{modelConfig{members: 2, outage: true}, small},
		{modelConfig{members: 2, outage: true, budget: budgets{back: 1}}, small},
		{modelConfig{members: 2, outage: true, budget: budgets{back: 1, crash: 1}}, slow},
		{modelConfig{members: 2, outage: true, budget: budgets{back: 1, move: 1, fail: 1}}, slow},
		{modelConfig{members: 3, budget: budgets{back: 1}}, middle},
		{modelConfig{members: 3, stray: true, budget: budgets{back: 1}}, middle},
		{modelConfig{members: 3, stray: true, budget: budgets{back: 1, cancel: 1}}, slow},
		{modelConfig{members: 2, outage: true, stray: true, budget: budgets{back: 1, crash: 1}}, slow},
		{modelConfig{members: 3, budget: budgets{back: 1, cancel: 1}}, slow},
		{modelConfig{members: 3, budget: budgets{back: 1, move: 1}}, slow},
		{modelConfig{members: 3, budget: budgets{back: 1, crash: 1}}, large},
		{modelConfig{members: 2, outage: true, budget: budgets{crash: 1, move: 1}}, middle},
		{modelConfig{members: 3}, small},
		{modelConfig{members: 3, budget: budgets{move: 1}}, small},
		{modelConfig{members: 3, budget: budgets{cancel: 1, retry: 1}}, slow},
		{modelConfig{members: 3, budget: budgets{move: 1, retry: 1}}, slow},
		{modelConfig{members: 3, budget: budgets{retry: 2}}, large},
		{modelConfig{members: 3, frozen: true, budget: budgets{move: 1, retry: 1}}, slow},
		{modelConfig{members: 3, budget: budgets{crash: 1, retry: 1}}, slow},
		{modelConfig{members: 3, budget: budgets{fail: 1, cancel: 1}}, middle},
		{modelConfig{members: 2, outage: true, budget: budgets{fail: 1, retry: 1}}, middle},
		{modelConfig{members: 3, earlier: true, budget: budgets{fail: 1, retry: 1}}, slow},
		{modelConfig{members: 3, budget: budgets{fail: 1, part: 1}}, slow},
		{modelConfig{members: 3, budget: budgets{fail: 2, retry: 1}}, slow},
		{modelConfig{members: 3, budget: budgets{crash: 1, pause: 1}}, slow},
		{modelConfig{members: 3, fixed: true, budget: budgets{crash: 1, cancel: 1}}, middle},
		{modelConfig{members: 3, fixed: true, budget: budgets{cancel: 1, retry: 1}}, slow},
		{modelConfig{members: 3, budget: budgets{crash: 1, move: 1, cancel: 1}}, slow},
		{modelConfig{members: 3, budget: budgets{crash: 1, move: 1, cancel: 1, retry: 1}}, large},
		{modelConfig{members: 3, cached: true, budget: budgets{move: 1}}, middle},
		{modelConfig{members: 3, cached: true, budget: budgets{crash: 1}}, slow},
		{modelConfig{members: 3, cached: true, budget: budgets{cancel: 1, retry: 1}}, slow},
		{modelConfig{members: 3, cached: true, frozen: true, budget: budgets{move: 1, retry: 1}}, large},
		{modelConfig{members: 3, cached: true, budget: budgets{crash: 1, move: 1}}, large},
		{modelConfig{members: 3, budget: budgets{part: 1}}, middle},
		{modelConfig{members: 4, budget: budgets{part: 1}}, slow},
		{modelConfig{members: 4, budget: budgets{join: 1}}, slow},
		{modelConfig{members: 5, checked: true}, slow},
		{modelConfig{members: 5, checked: true, budget: budgets{move: 1}}, slow},
		{modelConfig{members: 5, checked: true, budget: budgets{crash: 1}}, slow},
		{modelConfig{members: 5, checked: true, budget: budgets{fail: 1}}, slow},
		{modelConfig{members: 5, checked: true, budget: budgets{cancel: 1}}, slow},
		{modelConfig{members: 5, checked: true, budget: budgets{part: 1}}, slow},
		{modelConfig{members: 5, checked: true, budget: budgets{crash: 1, move: 1}}, large},
	} {
		c.modelConfig.run(t, c.size)
	}
}

func (c modelConfig) String() string {
	b := c.budget
	s := fmt.Sprintf("%d members, crash=%d move=%d cancel=%d retry=%d", c.members, b.crash, b.move, b.cancel, b.retry)
	for _, more := range []struct {
		name string
		n    uint8
	}{{"back", b.back}, {"fail", b.fail}, {"pause", b.pause}, {"join", b.join}, {"part", b.part},
		{"hand", b.manual}, {"now", b.now}, {"stall", b.stall}, {"put-back", b.localRollback}} {
		if more.n > 0 {
			s += fmt.Sprintf(" %s=%d", more.name, more.n)
		}
	}
	if c.fixed {
		s += ", fixed leadership"
	}
	if c.cached {
		s += ", cached reports"
	}
	if c.frozen {
		s += ", frozen past a lease"
	}
	if c.stray {
		s += ", one strayed"
	}
	if c.earlier {
		s += ", earlier programs"
	}
	if c.outage {
		s += ", outage allowed"
	}
	if c.release != "" {
		s += ", " + string(c.release)
	}
	if c.snapshots {
		s += ", snapshot trial"
	}
	if c.noLeaderTrial {
		s += ", no leader's trial"
	}
	if c.fatalEntry {
		s += ", fatal entry"
	}
	if c.late {
		s += ", from the last turn"
	}
	if c.patient {
		s += ", no timeouts"
	}
	if c.variant != "" {
		s += ", " + c.variant
	}
	return s
}

// searched reports whether searches of that size are made in this run of the tests.
func searched(t *testing.T, size int) bool {
	switch {
	case size == small || modelRace:
		return size == small
	case *modelFlag == "large":
		return true
	case size == middle:
		return tiertest.Runs(t, tiertest.CI)
	}
	return size == slow && tiertest.Runs(t, tiertest.Proof)
}

func (c modelConfig) run(t *testing.T, size int) {
	if !searched(t, size) {
		return
	}
	t.Run(c.String(), func(t *testing.T) {
		t.Parallel()
		began := time.Now()
		// After a timeout the run has ended, and nothing protects the cluster from a release that must be rolled back.
		v := explore(newModel(c), 200_000_000, c.patient || !c.release.mustBeUndone())
		t.Logf("model: %v: %d states, %d steps, %v", c, v.states, v.edges, time.Since(began).Round(time.Millisecond))
		if v.broken != "" || len(v.ways) > 0 || v.full {
			t.Error(v)
		}
	})
}
