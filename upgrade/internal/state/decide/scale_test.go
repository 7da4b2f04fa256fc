package decide

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

var growing = tracking.Rollout{Waves: "1,5%,25%"}

func TestThousandMembersInTenMinutes(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()

	c := upgradeWithin(t, 1000, growing, 10*time.Minute)

	t.Logf("%v, %d swaps, %d lost, largest value %d bytes", c.elapsed().Round(time.Second), c.swaps, c.lost, c.largest)
}

// It takes too long for a test.
func BenchmarkTenThousandMembersInAnHour(b *testing.B) {
	for b.Loop() {
		upgradeWithin(b, 10_000, growing, time.Hour).reportTo(b)
	}
}

func (c *crowd) reportTo(b *testing.B) {
	b.ReportMetric(c.elapsed().Minutes(), "simulated-minutes")
	b.ReportMetric(float64(c.swaps), "swaps")
	b.ReportMetric(float64(c.lost), "lost-swaps")
	b.ReportMetric(float64(c.largest), "largest-value-bytes")
}

// upgradeWithin upgrades a fleet, which may take limit of simulated time.
func upgradeWithin(tb testing.TB, members int, r tracking.Rollout, limit time.Duration) *crowd {
	c := newCrowd(tb, crowdConfig{members: members, rollout: r})

	c.playToEnd()

	reachable := members - members/100
	if c.run.Status != tracking.Finished || c.restarts != reachable {
		tb.Errorf("the run is %s after %d restarts, want finished after %d: %s",
			c.run.Status, c.restarts, reachable, c.run.FinalState)
	}
	if c.elapsed() > limit {
		tb.Errorf("the run takes %v, want at most %v", c.elapsed(), limit)
	}
	if c.widest != rollout.MaxInFlight && !r.FetchByWave { // the link may be the limit
		tb.Errorf("up to %d turns are in flight, want %d", c.widest, rollout.MaxInFlight)
	}
	if c.lost > c.swaps {
		tb.Errorf("%d swaps are lost, want no more than the %d that succeed", c.lost, c.swaps)
	}
	return c
}

// However a run of 10,000 members ends, no value takes more than half of tracking.MaxValue: see crowd.measure.
func TestValuesStaySmall(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	tolerant := tracking.Rollout{Waves: growing.Waves, MaxFailures: rollout.MaxFailures}

	for _, tc := range []struct {
		name       string
		size       int
		config     crowdConfig
		inWave     func(*crowd) // happens once all turns are in flight
		wantReason string       // why the run fails; "" if it finishes
	}{
		{
			name:       "finished",
			size:       slow,
			config:     crowdConfig{rollout: growing, done: 9940},
			wantReason: "",
		},
		{
			name:       "failed",
			size:       middle,
			config:     crowdConfig{rollout: growing, good: 1},
			wantReason: reasons.PutBack,
		},
		{
			name:       "budget spent",
			size:       slow,
			config:     crowdConfig{rollout: tolerant, good: 1},
			wantReason: reasons.PutBack,
		},
		{
			name:       "cancelled",
			size:       middle,
			config:     crowdConfig{rollout: growing},
			inWave:     (*crowd).cancel,
			wantReason: reasons.Cancelled,
		},
		{
			name:       "churn",
			size:       slow,
			config:     crowdConfig{rollout: growing, good: 60},
			inWave:     (*crowd).churn,
			wantReason: reasons.PutBack,
		},
	} {
		if !searched(t, tc.size) {
			continue
		}

		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			tc.config.members = 10_000
			c := newCrowd(t, tc.config)

			// The simulation measures the plan and the run as it writes them.
			if tc.inWave != nil {
				c.playUntil(func() bool { return c.widest == rollout.MaxInFlight })
				tc.inWave(c)
			}
			c.playToEnd()
			if c.run.Reason != tc.wantReason || c.restarts < c.rollout.MaxFailures {
				t.Fatalf("the run has ended for %q after %d restarts, want %q after at least %d: %s",
					c.run.Reason, c.restarts, tc.wantReason, c.rollout.MaxFailures, c.run.FinalState)
			}

			// Measure also the removed run, and a history that is full of such runs.
			v := c.view(c.leader)
			c.write(v.Tombstone("jane").Run)
			var history runstate.History
			for range runstate.MaxHistory {
				ending, _ := c.run.Ending()
				history = history.With(ending)
			}
			c.measure("history", history)

			t.Logf("largest value: %d bytes", c.largest)
		})
	}
}

func (c *crowd) cancel() {
	r := c.run
	r.Wish = tracking.Cancel
	c.write(r)
}

// churn replaces half of the members within ten seconds.
func (c *crowd) churn() {
	for i := range 10 {
		c.after(time.Duration(i)*time.Second, func() {
			c.list = slices.Delete(slices.Clone(c.list), 1000, 1500)
			for range 500 {
				c.add()
			}
		})
	}
}

// One step of the leader of 10,000 members, in the states where it has most to do. Each should take at most 50 ms.
func BenchmarkLeaderStep(b *testing.B) {
	limited := tracking.Rollout{Waves: "1,25%", ByZone: true, MaxDown: "10%"}
	ends := func(_ View, s Step) bool { return ended(s.Run.Status) }

	for _, kind := range []string{"fleet", "cluster"} {
		config := crowdConfig{members: 10_000, cluster: kind == "cluster", rollout: limited}
		failing := config
		failing.good = 1
		almostDone := config
		almostDone.done = config.members - 1

		for _, tc := range []struct {
			name   string
			config crowdConfig
			joins  int
			wanted func(View, Step) bool // selects the step to measure
		}{
			{name: "grant", config: config, wanted: movesTurnOfFullWave(tracking.Granted)},
			{name: "pre-restart gate", config: config, wanted: movesTurnOfFullWave(tracking.Restarting)},
			{name: "health gate", config: config, wanted: movesTurnOfFullWave(tracking.Accepted)},
			{name: "grant after a join", config: config, joins: 1, wanted: movesTurnOfFullWave(tracking.Granted)},
			{name: "fail", config: failing, wanted: ends},
			{name: "finish", config: almostDone, wanted: ends},
		} {
			b.Run(kind+"/"+tc.name, func(b *testing.B) {
				v := leaderView(b, tc.config, tc.joins, tc.wanted)
				timers := Timers{}

				for b.Loop() {
					scratch := v // v keeps the durations that lead to the step
					timers.Observe(v.Now, &scratch)
					Next(v)
				}
			})
		}

		b.Run(kind+"/Startable", func(b *testing.B) {
			c := newCrowd(b, config)
			v := c.view(c.leader)

			for b.Loop() {
				if err := v.Startable(Launch{}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// movesTurnOfFullWave returns a predicate for a step that moves a turn into state, with the most turns in flight.
func movesTurnOfFullWave(state tracking.State) func(View, Step) bool {
	return func(v View, step Step) bool {
		if len(step.Run.Turns) != rollout.MaxInFlight {
			return false
		}

		for _, turn := range step.Run.Turns {
			was := v.Run.Turn(turn.Member)
			changed := was == nil || was.State != turn.State
			if changed && turn.State == state {
				return true
			}
		}
		return false
	}
}

// leaderView returns the first view in which the leader decides on a wanted step. Members join after the first grant.
func leaderView(tb testing.TB, config crowdConfig, joins int, wanted func(View, Step) bool) View {
	c := newCrowd(tb, config)
	c.playUntil(func() bool { return c.widest > 0 })
	for range joins {
		c.add()
	}

	var found View
	c.decided = func(v View, s Step) {
		if wanted(v, s) {
			found = v
			found.Reports = maps.Clone(v.Reports)
		}
	}
	c.playUntil(func() bool { return found.Self != "" })

	if found.Self == "" {
		tb.Fatalf("the run ends without that step: %s", c.run.FinalState)
	}
	return found
}
