package rule

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// These tests are seeded. The proof tier has the sample sizes of docs/reference/measurements.md, and -v prints the
// figures.

func runs(t *testing.T, quick, proof int) int {
	t.Parallel()
	if tiertest.Runs(t, tiertest.Proof) {
		return proof
	}
	return quick
}

func TestSimulatedBadReleases(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	n := runs(t, 100, 2000)
	for i, c := range []struct {
		name            string
		rate            float64
		fault           incident
		want            Verdict
		within, percent int
	}{
		{"all fail", 1, incident{failures: 1, routeOnly: everyRoute}, Failed, 20, 95},
		{"all fail", 10, incident{failures: 1, routeOnly: everyRoute}, Failed, 16, 98},
		{"all fail", 1000, incident{failures: 1, routeOnly: everyRoute}, Failed, 16, 98},
		{"a route with 10% fails", 10, incident{failures: 1, routeOnly: 3}, Failed, 25, 95},
		{"5% fail", 100, incident{failures: 0.05, routeOnly: everyRoute}, Degraded, 60, 90},
		{"5% fail", 10, incident{failures: 0.05, routeOnly: everyRoute}, Degraded, 200, 90},
		{"a request that follows each start fails", 10, incident{failures: 1, routeOnly: registerRoute}, Failed, 20, 90},
		{"a route with 30% rejects", 10, incident{failures: 1, routeOnly: 1, kind: rejects}, Degraded, 20, 90},
		{"it sends empty bodies", 10, incident{failures: 1, routeOnly: 1, kind: empties}, Degraded, 40, 90},
		{"a route with 1% rejects", 10, incident{failures: 1, routeOnly: 4, kind: rejects}, Degraded, 180, 60},
		{"a route with 10% is 15 times slower", 10, incident{slowdown: 15, routeOnly: 3}, Degraded, 120, 90},
		{"10 times slower", 10, incident{slowdown: 10, routeOnly: everyRoute}, Degraded, 120, 95},
	} {
		r := rand.New(rand.NewPCG(1, uint64(i)))
		stopped := 0
		times := []int{}
		c.fault.to = 1e9
		for range n {
			w := newWorld(r, c.rate)
			w.afterStart = nil // a warm-up delays every verdict by design
			v, seconds := w.restartAt(0, 600, c.fault).trial(manualCanary)
			seconds -= int(w.returnAfter)
			if times = append(times, seconds); v >= c.want && seconds <= c.within {
				stopped++
			}
		}
		slices.Sort(times)
		t.Logf("%s at %v/s: %.1f%% of %d canaries stopped within %d s; median %d s",
			c.name, c.rate, 100*float64(stopped)/float64(n), n, c.within, times[n/2])
		if 100*stopped < c.percent*n {
			t.Errorf("%s at %v/s: want %d%%", c.name, c.rate, c.percent)
		}
	}
}

func TestSimulatedGoodReleases(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	n := runs(t, 1100, 40_000)
	rolledBack := 0
	for i, c := range []struct {
		rate float64
		kind trialKind
	}{
		{1, plainTrial}, {10, plainTrial}, {100, plainTrial}, {1000, plainTrial}, {10, manualCanary},
		{1, automaticCanary}, {100, automaticCanary},
	} {
		if c.kind == automaticCanary && n < 10_000 {
			break
		}
		verdicts := map[Verdict]int{}
		times := []int{}
		for trial := range n {
			r := rand.New(rand.NewPCG(uint64(trial), uint64(i))) // so that two versions of the rule meet the same worlds
			v, seconds := newWorld(r, c.rate).restartAt(0, 120).trial(c.kind)
			verdicts[v]++
			times = append(times, seconds)
		}
		slices.Sort(times)
		t.Logf("%v/s, kind %d: of %d trials %d rolled back, %d degraded; median %d s, 95%% within %d s",
			c.rate, c.kind, n, verdicts[Failed], verdicts[Degraded], times[n/2], times[n*95/100])
		if c.kind == manualCanary && (times[n/2] > 60 || times[n*95/100] > 90) {
			t.Error("want a canary's trial to take 60 s, and 90 s at the 95th percentile")
		}
		// A small sample can show that limit only for all cases together.
		if rolledBack += verdicts[Failed]; 1000*rolledBack >= 4*n || n >= 10_000 && 1000*verdicts[Failed] >= n {
			t.Errorf("%v/s, kind %d: want under 1 rollback in 1,000", c.rate, c.kind)
		}
	}
}

// fleetRun simulates a good release on 1,000 members in waves of 1 and then 50, with the allowance of package decide.
// It reports whether the run fails, and how many members have rolled back.
func fleetRun(w *world) (fails bool, rolledBack int) {
	const members, allowance = 1000, 1 + 1000/100
	now := 0.0
	secondTurns := 0
	seeds := w.Rand
	wave := func(size int, kind trialKind) (failed int) {
		longest := 0
		for range size {
			w.Rand = rand.New(rand.NewPCG(seeds.Uint64(), 0))
			v, seconds := w.restartAt(now, 60).trial(kind)
			if longest = max(longest, seconds); v == Failed {
				failed++
			}
		}
		now = now + float64(longest+4)
		rolledBack = rolledBack + failed
		return failed
	}
	if wave(1, manualCanary) > 0 {
		return true, rolledBack
	}
	for left := members - 1; left > 0; left -= 50 {
		if secondTurns += wave(min(50, left), plainTrial); secondTurns > allowance {
			return true, rolledBack
		}
	}
	fails = wave(secondTurns, plainTrial) > 0
	return fails, rolledBack
}

func TestSimulatedFleet(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	n := runs(t, 5, 2000)
	failed := 0
	withRollback := 0
	for run := range n {
		fails, rolledBack := fleetRun(newWorld(rand.New(rand.NewPCG(3, uint64(run))), 10))
		if withRollback += min(rolledBack, 1); fails {
			failed++
		}
	}
	t.Logf("of %d runs %d failed; in %d a member rolled back", n, failed, withRollback)
	if 100*failed >= n {
		t.Error("want under 1 failed run in 100")
	}
}
