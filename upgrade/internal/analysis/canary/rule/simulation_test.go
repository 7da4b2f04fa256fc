package rule

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// These tests are seeded. The proof tier has the sample sizes of docs/reference/measurements.md, and -v prints the
// figures.

// sampleSize returns the number of simulations for the selected tier.
func sampleSize(t *testing.T, quick, proof int) int {
	if tiertest.Runs(t, tiertest.Proof) {
		return proof
	}
	return quick
}

func TestSimulatedBadReleases(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	n := sampleSize(t, 100, 2000)

	// The position of a case is its seed.
	tests := []struct {
		name        string
		rate        float64 // requests per second
		fault       incident
		want        Verdict // or a worse one
		wantWithin  int     // seconds
		wantPercent int     // of the canaries, at least
	}{
		{
			name:        "all fail",
			rate:        1,
			fault:       incident{failures: 1, routeOnly: everyRoute},
			want:        Failed,
			wantWithin:  20,
			wantPercent: 95,
		},
		{
			name:        "all fail",
			rate:        10,
			fault:       incident{failures: 1, routeOnly: everyRoute},
			want:        Failed,
			wantWithin:  16,
			wantPercent: 98,
		},
		{
			name:        "all fail",
			rate:        1000,
			fault:       incident{failures: 1, routeOnly: everyRoute},
			want:        Failed,
			wantWithin:  16,
			wantPercent: 98,
		},
		{
			name:        "a route with 10% fails",
			rate:        10,
			fault:       incident{failures: 1, routeOnly: 3},
			want:        Failed,
			wantWithin:  25,
			wantPercent: 95,
		},
		{
			name:        "5% fail",
			rate:        100,
			fault:       incident{failures: 0.05, routeOnly: everyRoute},
			want:        Degraded,
			wantWithin:  60,
			wantPercent: 90,
		},
		{
			name:        "5% fail",
			rate:        10,
			fault:       incident{failures: 0.05, routeOnly: everyRoute},
			want:        Degraded,
			wantWithin:  200,
			wantPercent: 90,
		},
		{
			name:        "a request that follows each start fails",
			rate:        10,
			fault:       incident{failures: 1, routeOnly: registerRoute},
			want:        Failed,
			wantWithin:  20,
			wantPercent: 90,
		},
		{
			name:        "a route with 30% rejects",
			rate:        10,
			fault:       incident{failures: 1, routeOnly: 1, kind: rejects},
			want:        Degraded,
			wantWithin:  20,
			wantPercent: 90,
		},
		{
			name:        "it sends empty bodies",
			rate:        10,
			fault:       incident{failures: 1, routeOnly: 1, kind: empties},
			want:        Degraded,
			wantWithin:  40,
			wantPercent: 90,
		},
		{
			name:        "a route with 1% rejects",
			rate:        10,
			fault:       incident{failures: 1, routeOnly: 4, kind: rejects},
			want:        Degraded,
			wantWithin:  180,
			wantPercent: 60,
		},
		{
			name:        "a route with 10% is 15 times slower",
			rate:        10,
			fault:       incident{slowdown: 15, routeOnly: 3},
			want:        Degraded,
			wantWithin:  120,
			wantPercent: 90,
		},
		{
			name:        "10 times slower",
			rate:        10,
			fault:       incident{slowdown: 10, routeOnly: everyRoute},
			want:        Degraded,
			wantWithin:  120,
			wantPercent: 95,
		},
	}
	for i, tc := range tests {
		random := rand.New(rand.NewPCG(1, uint64(i)))
		tc.fault.to = 1e9 // it never ends

		stopped := 0
		var times []int
		for range n {
			w := newWorld(random, tc.rate)
			w.afterStart = nil // a warm-up delays every verdict by design
			verdict, length := w.restartAt(0, 600, tc.fault).trial(manualCanary)

			secondsWithTraffic := length - int(w.returnAfter)
			times = append(times, secondsWithTraffic)
			if verdict >= tc.want && secondsWithTraffic <= tc.wantWithin {
				stopped++
			}
		}

		slices.Sort(times)
		t.Logf("%s at %v/s: %.1f%% of %d canaries stopped within %d s; median %d s",
			tc.name, tc.rate, 100*float64(stopped)/float64(n), n, tc.wantWithin, times[n/2])
		if 100*stopped < tc.wantPercent*n {
			t.Errorf("%s at %v/s: %d of %d stopped, want %d%%", tc.name, tc.rate, stopped, n, tc.wantPercent)
		}
	}
}

func TestSimulatedGoodReleases(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	n := sampleSize(t, 1100, 40_000)
	largeSample := n >= 10_000

	// The position of a case is part of its seed.
	tests := []struct {
		rate float64 // requests per second
		kind trialKind
	}{
		{rate: 1, kind: plainTrial},
		{rate: 10, kind: plainTrial},
		{rate: 100, kind: plainTrial},
		{rate: 1000, kind: plainTrial},
		{rate: 10, kind: manualCanary},
		{rate: 1, kind: automaticCanary},
		{rate: 100, kind: automaticCanary},
	}

	allRollbacks := 0
	for i, tc := range tests {
		if tc.kind == automaticCanary && !largeSample {
			continue
		}

		verdicts := map[Verdict]int{}
		var times []int
		for trial := range n {
			// Each trial has its own seed, so that two versions of the rule meet the same worlds.
			random := rand.New(rand.NewPCG(uint64(trial), uint64(i)))
			verdict, seconds := newWorld(random, tc.rate).restartAt(0, 120).trial(tc.kind)
			verdicts[verdict]++
			times = append(times, seconds)
		}

		slices.Sort(times)
		median := times[n/2]
		p95 := times[n*95/100]
		rollbacks := verdicts[Failed]
		t.Logf("%v/s, kind %d: of %d trials %d rolled back, %d degraded; median %d s, 95%% within %d s",
			tc.rate, tc.kind, n, rollbacks, verdicts[Degraded], median, p95)

		if tc.kind == manualCanary && (median > 60 || p95 > 90) {
			t.Errorf("a canary's trial takes %d s, and %d s at the 95th percentile; want 60 s and 90 s", median, p95)
		}
		if largeSample && 1000*rollbacks >= n {
			t.Errorf("%v/s, kind %d: %d rollbacks in %d trials, want under 1 in 1,000", tc.rate, tc.kind, rollbacks, n)
		}
		allRollbacks += rollbacks
	}

	// A small sample can show that limit only for all cases together.
	if 1000*allRollbacks >= 4*n {
		t.Errorf("%d rollbacks in all cases together, with %d trials each; want under 4 in 1,000", allRollbacks, n)
	}
}

// Stepping aside must not cost good releases. Each meets the same world with a standby and without one.
func TestSimulatedGoodReleasesBesideAStandby(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	n := sampleSize(t, 1100, 20_000)

	for i, rate := range []float64{0.3, 1, 10, 100} {
		newServer := func(trial int) *server {
			random := rand.New(rand.NewPCG(uint64(trial), uint64(i)))
			return newWorld(random, rate).restartAt(0, 120)
		}

		var alone, beside, steppedAside int
		for trial := range n {
			if verdict, _ := newServer(trial).trial(plainTrial); verdict == Failed {
				alone++
			}

			server := newServer(trial).besideStandby()
			if verdict, _ := server.trial(plainTrial); verdict == Failed {
				beside++
			}
			if server.judge.secondsAside > 0 {
				steppedAside++
			}
		}

		t.Logf("%v/s: of %d trials %d rolled back without a standby, and %d beside one; %d stepped aside",
			rate, n, alone, beside, steppedAside)

		const chance = 1 // the two draw different requests once one has stepped aside
		if beside > alone+chance {
			t.Errorf("%v/s: %d rollbacks beside a standby, want no more than the %d without one", rate, beside, alone)
		}
	}
}

// fleetRun simulates a good release on 1,000 members in waves of 1 and then 50, with the allowance of package decide.
// It reports whether the run fails, and how many members have rolled back.
func fleetRun(w *world) (fails bool, rolledBack int) {
	const (
		members   = 1000
		allowance = 1 + members/100
	)

	now := 0.0
	seeds := w.Rand
	wave := func(size int, kind trialKind) (failed int) {
		longest := 0
		for range size {
			w.Rand = rand.New(rand.NewPCG(seeds.Uint64(), 0))
			verdict, seconds := w.restartAt(now, 60).trial(kind)
			longest = max(longest, seconds)
			if verdict == Failed {
				failed++
			}
		}
		now += float64(longest + 4)
		rolledBack += failed
		return failed
	}

	// The canary gets no second turn.
	if wave(1, manualCanary) > 0 {
		return true, rolledBack
	}

	secondTurns := 0
	for left := members - 1; left > 0; left -= 50 {
		secondTurns += wave(min(50, left), plainTrial)
		if secondTurns > allowance {
			return true, rolledBack
		}
	}

	failedAgain := wave(secondTurns, plainTrial)
	return failedAgain > 0, rolledBack
}

func TestSimulatedFleet(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	n := sampleSize(t, 5, 2000)

	failed := 0
	withRollback := 0
	for run := range n {
		random := rand.New(rand.NewPCG(3, uint64(run)))
		fails, rolledBack := fleetRun(newWorld(random, 10))
		if fails {
			failed++
		}
		if rolledBack > 0 {
			withRollback++
		}
	}

	t.Logf("of %d runs %d failed; in %d a member rolled back", n, failed, withRollback)
	if 100*failed >= n {
		t.Errorf("%d of %d runs failed, want under 1 in 100", failed, n)
	}
}
