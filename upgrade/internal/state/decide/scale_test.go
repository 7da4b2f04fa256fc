package decide

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

var growing = tracking.Rollout{Waves: "1,5%,25%"}

func TestThousandMembersInTenMinutes(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	c := upgradeWithin(t, 1000, growing, 10*time.Minute)
	t.Logf("%v, %d swaps, %d lost, largest value %d bytes", c.now.Sub(modelNow).Round(time.Second), c.swaps, c.lost, c.largest)
}

// It takes too long for a test.
func BenchmarkTenThousandMembersInAnHour(b *testing.B) {
	for b.Loop() {
		upgradeWithin(b, 10_000, growing, time.Hour).reportTo(b)
	}
}

func (c *crowd) reportTo(b *testing.B) {
	b.ReportMetric(c.now.Sub(modelNow).Minutes(), "simulated-minutes")
	b.ReportMetric(float64(c.swaps), "swaps")
	b.ReportMetric(float64(c.lost), "lost-swaps")
	b.ReportMetric(float64(c.largest), "largest-value-bytes")
}

// upgradeWithin upgrades a fleet, which may take limit of simulated time.
func upgradeWithin(tb testing.TB, members int, r tracking.Rollout, limit time.Duration) *crowd {
	c := newCrowd(tb, crowdConfig{members: members, rollout: r})
	c.play(never)
	if c.run.Status != tracking.Finished || c.restarts != members-members/100 {
		tb.Errorf("%d members have restarted: %s", c.restarts, c.run.FinalState)
	}
	if took := c.now.Sub(modelNow); took > limit {
		tb.Errorf("the run takes %v, want at most %v", took, limit)
	}
	if c.widest != rollout.MaxInFlight && !r.FetchByWave { // the link may be the limit
		tb.Errorf("up to %d turns are in flight, want %d", c.widest, rollout.MaxInFlight)
	}
	if c.lost > c.swaps {
		tb.Errorf("%d swaps are lost, and %d succeed", c.lost, c.swaps)
	}
	return c
}

// However a run of 10,000 members ends, no value takes more than half of tracking.MaxValue: see crowd.measure.
func TestValuesStaySmall(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	tolerant := tracking.Rollout{Waves: growing.Waves, MaxFailures: rollout.MaxFailures}
	for _, tc := range []struct {
		name, reason string
		size         int
		config       crowdConfig
		inWave       func(*crowd) // happens once all turns are in flight
	}{
		{"finished", "", slow, crowdConfig{rollout: growing, done: 9940}, nil},
		{"failed", reasons.PutBack, middle, crowdConfig{rollout: growing, good: 1}, nil},
		{"budget spent", reasons.PutBack, slow, crowdConfig{rollout: tolerant, good: 1}, nil},
		{"cancelled", reasons.Cancelled, middle, crowdConfig{rollout: growing}, (*crowd).cancel},
		{"churn", reasons.PutBack, slow, crowdConfig{rollout: growing, good: 60}, (*crowd).churn},
	} {
		if !searched(t, tc.size) {
			continue
		}
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			tc.config.members = 10_000
			c := newCrowd(t, tc.config)
			if tc.inWave != nil {
				c.play(func() bool { return c.widest == rollout.MaxInFlight })
				tc.inWave(c)
			}
			c.play(never)
			if c.run.Reason != tc.reason || c.restarts < c.rollout.MaxFailures {
				t.Fatalf("after %d restarts the run has ended for %q, want %q: %s", c.restarts, c.run.Reason, tc.reason, c.run.FinalState)
			}
			c.write(pointerTo(c.view(c.leader)).Tombstone("jane").Run)
			var history tracking.History
			for range tracking.MaxHistory {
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
	moves := func(to tracking.State) func(View, Step) bool {
		return func(v View, s Step) bool {
			return len(s.Run.Turns) == rollout.MaxInFlight && slices.ContainsFunc(s.Run.Turns, func(t tracking.Turn) bool {
				was := v.Run.Turn(t.Member)
				return t.State == to && (was == nil || was.State != to)
			})
		}
	}
	ends := func(_ View, s Step) bool { return ended(s.Run.Status) }
	for _, kind := range []string{"fleet", "cluster"} {
		config := crowdConfig{members: 10_000, cluster: kind == "cluster", rollout: limited}
		failing := config
		last := config
		failing.good = 1
		last.done = config.members - 1
		for _, tc := range []struct {
			name   string
			config crowdConfig
			joins  int
			wanted func(View, Step) bool
		}{
			{"grant", config, 0, moves(tracking.Granted)},
			{"pre-restart gate", config, 0, moves(tracking.Restarting)},
			{"health gate", config, 0, moves(tracking.Accepted)},
			{"grant after a join", config, 1, moves(tracking.Granted)},
			{"fail", failing, 0, ends},
			{"finish", last, 0, ends},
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
			for v := c.view(c.leader); b.Loop(); {
				if err := v.Startable(Launch{}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// leaderView returns the first view in which the leader decides on a wanted step. Members join after the first grant.
func leaderView(tb testing.TB, config crowdConfig, joins int, wanted func(View, Step) bool) (found View) {
	c := newCrowd(tb, config)
	c.play(func() bool { return c.widest > 0 })
	for range joins {
		c.add()
	}
	c.decided = func(v View, s Step) {
		if wanted(v, s) {
			found, found.Reports = v, maps.Clone(v.Reports)
		}
	}
	if c.play(func() bool { return found.Self != "" }); found.Self == "" {
		tb.Fatalf("the run ends without that step: %s", c.run.FinalState)
	}
	return found
}
