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

// Every invariant and liveness property of model_test.go holds for a good release, in each of these configurations.
func TestModel(t *testing.T) {
	tiertest.Slow(t)
	for _, c := range []modelConfig{
		// A standalone server.
		{size: small, members: 1},
		{size: small, members: 1, budget: budgets{crash: 2, cancel: 1, retry: 1}},
		{size: small, members: 1, budget: budgets{crash: 1, cancel: 1, retry: 1, fail: 1}},
		{size: small, members: 1, budget: budgets{back: 1}},
		{size: middle, members: 1, budget: budgets{back: 1, crash: 2, retry: 1}},
		{size: middle, members: 1, budget: budgets{back: 1, crash: 1, cancel: 1, fail: 1}},
		{size: middle, members: 1, budget: budgets{now: 1, crash: 1, cancel: 1, retry: 1}},

		// A rollback of a run in progress.
		{size: middle, members: 3, budget: budgets{now: 1}},
		{size: slow, members: 3, budget: budgets{now: 1, cancel: 1}},
		{size: slow, members: 3, cached: true, budget: budgets{now: 1, move: 1}},
		{size: slow, members: 3, stray: true, budget: budgets{now: 1, fail: 1}},
		{size: slow, members: 3, budget: budgets{now: 1, crash: 1}},
		{size: slow, members: 3, budget: budgets{now: 1, retry: 1}},
		{size: large, members: 3, budget: budgets{now: 1, retry: 1, move: 1}},

		// A manually installed binary.
		{size: middle, members: 1, budget: budgets{manual: 1, crash: 1, cancel: 1, retry: 1}},
		{size: slow, members: 3, budget: budgets{manual: 1}},

		// Two voters, with an allowed outage.
		{size: small, members: 2, outage: true},
		{size: small, members: 2, outage: true, budget: budgets{back: 1}},
		{size: slow, members: 2, outage: true, budget: budgets{back: 1, crash: 1}},
		{size: slow, members: 2, outage: true, budget: budgets{back: 1, move: 1, fail: 1}},
		{size: middle, members: 2, outage: true, budget: budgets{crash: 1, move: 1}},

		// A rollback of a run that has ended.
		{size: middle, members: 3, budget: budgets{back: 1}},
		{size: middle, members: 3, stray: true, budget: budgets{back: 1}},
		{size: slow, members: 3, stray: true, budget: budgets{back: 1, cancel: 1}},
		{size: slow, members: 2, outage: true, stray: true, budget: budgets{back: 1, crash: 1}},
		{size: slow, members: 3, budget: budgets{back: 1, cancel: 1}},
		{size: slow, members: 3, budget: budgets{back: 1, move: 1}},
		{size: large, members: 3, budget: budgets{back: 1, crash: 1}},

		// Crashes, elections, failed steps and requests of operators.
		{size: small, members: 3},
		{size: small, members: 3, budget: budgets{move: 1}},
		{size: slow, members: 3, budget: budgets{cancel: 1, retry: 1}},
		{size: slow, members: 3, budget: budgets{move: 1, retry: 1}},
		{size: large, members: 3, budget: budgets{retry: 2}},
		{size: slow, members: 3, frozen: true, budget: budgets{move: 1, retry: 1}},
		{size: slow, members: 3, budget: budgets{crash: 1, retry: 1}},
		{size: middle, members: 3, budget: budgets{fail: 1, cancel: 1}},
		{size: middle, members: 2, outage: true, budget: budgets{fail: 1, retry: 1}},
		{size: slow, members: 3, budget: budgets{fail: 1, part: 1}},
		{size: slow, members: 3, budget: budgets{fail: 2, retry: 1}},
		{size: slow, members: 3, budget: budgets{crash: 1, pause: 1}},
		{size: middle, members: 3, fixed: true, budget: budgets{crash: 1, cancel: 1}},
		{size: slow, members: 3, fixed: true, budget: budgets{cancel: 1, retry: 1}},
		{size: slow, members: 3, budget: budgets{crash: 1, move: 1, cancel: 1}},
		{size: large, members: 3, budget: budgets{crash: 1, move: 1, cancel: 1, retry: 1}},

		// A leader with outdated reports.
		{size: middle, members: 3, cached: true, budget: budgets{move: 1}},
		{size: slow, members: 3, cached: true, budget: budgets{crash: 1}},
		{size: slow, members: 3, cached: true, budget: budgets{cancel: 1, retry: 1}},
		{size: large, members: 3, cached: true, frozen: true, budget: budgets{move: 1, retry: 1}},
		{size: large, members: 3, cached: true, budget: budgets{crash: 1, move: 1}},

		// Members that join or are removed.
		{size: middle, members: 3, budget: budgets{part: 1}},
		{size: slow, members: 4, budget: budgets{part: 1}},
		{size: slow, members: 4, budget: budgets{join: 1}},

		// Five voters.
		{size: slow, members: 5, checked: true},
		{size: slow, members: 5, checked: true, budget: budgets{move: 1}},
		{size: slow, members: 5, checked: true, budget: budgets{crash: 1}},
		{size: slow, members: 5, checked: true, budget: budgets{fail: 1}},
		{size: slow, members: 5, checked: true, budget: budgets{cancel: 1}},
		{size: slow, members: 5, checked: true, budget: budgets{part: 1}},
		{size: large, members: 5, checked: true, budget: budgets{crash: 1, move: 1}},
	} {
		c.run(t)
	}
}

// String returns the name of the subtest.
func (c modelConfig) String() string {
	b := c.budget
	s := fmt.Sprintf("%d members, crash=%d move=%d cancel=%d retry=%d", c.members, b.crash, b.move, b.cancel, b.retry)
	for _, more := range []struct {
		name string
		n    uint8
	}{
		{name: "back", n: b.back},
		{name: "fail", n: b.fail},
		{name: "pause", n: b.pause},
		{name: "join", n: b.join},
		{name: "part", n: b.part},
		{name: "hand", n: b.manual},
		{name: "now", n: b.now},
		{name: "stall", n: b.stall},
		{name: "put-back", n: b.localRollback},
		{name: "restart", n: b.restart},
		{name: "halt", n: b.halt},
		{name: "callers", n: uint8(c.callers)},
		{name: "outdated", n: uint8(c.outdated)},
		{name: "MinAvailable", n: uint8(c.minAvailable)},
	} {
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
	if c.begins != startedUpgrade {
		s += ", from a " + string(c.begins)
	}
	if c.badSetting {
		s += ", bad setting"
	}
	if c.badPatch {
		s += ", bad patch"
	}
	if c.busy {
		s += ", one busy"
	}
	if c.prompt {
		s += ", prompt"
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
	case size == small:
		return true
	case tiertest.Race:
		return false
	case *modelFlag == "large":
		return true
	case size == middle:
		return tiertest.Runs(t, tiertest.CI)
	case size == slow:
		return tiertest.Runs(t, tiertest.Proof)
	}
	return false
}

// run expects a complete search of c to find no violation.
func (c modelConfig) run(t *testing.T) {
	if !searched(t, c.size) {
		return
	}

	t.Run(c.String(), func(t *testing.T) {
		t.Parallel()
		const maxStates = 200_000_000

		// After a timeout the run has ended, and nothing protects the cluster from a release that must be rolled back.
		checksLiveness := c.patient || !c.release.mustBeUndone()

		began := time.Now()
		m := newModel(c)
		v := explore(m, maxStates, checksLiveness)
		t.Logf("model: %v: %d states, %d steps, %v", c, v.states, v.edges, time.Since(began).Round(time.Millisecond))

		if v.broken != "" || len(v.ways) > 0 || v.full {
			t.Errorf("want a complete search without violations, got %v", v)
			return
		}
		for _, want := range c.milestones {
			if !m.met[want] {
				t.Errorf("the search never saw that %s", want)
			}
		}
	})
}
