package canary_test

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// A second is what the analysis has seen in one sample.
type second struct {
	Begun, Good      int64
	Reached, Dropped bool
	Usage            bool
}

// sampleFor61Seconds returns the samples of an Analyzer, and at how many different times it has taken them.
func sampleFor61Seconds(t *testing.T, status tracking.Status, clients func(*traffic.Meter)) (all []second, wakeups int) {
	synctest.Test(t, func(t *testing.T) {
		var times []time.Time
		meter := traffic.New()
		a := canary.New(canary.Config{
			Started: guard.Complete(&guard.Started{}), Meter: meter,
			Usage: func() traffic.Usage { return traffic.Usage{} }, Ready: func() bool { return true },
			Sampled: func(s traffic.Sample, usage *rule.Resources) {
				var sum traffic.Counts
				for _, c := range s.Routes {
					sum.Add(c)
				}
				all = append(all, second{sum.Begun, sum.Good, s.Reached, s.Dropped != 0, usage != nil})
				times = append(times, time.Now())
			},
		})
		a.Observe(canary.Facts{Run: tracking.Run{Status: status}})
		ctx, cancel := context.WithTimeout(t.Context(), 61500*time.Millisecond)
		defer cancel()
		go clients(meter)
		a.Run(ctx)
		wakeups = len(slices.Compact(times))
	})
	return all, wakeups
}

func TestIdleAnalyzerSleeps(t *testing.T) {
	if all, wakeups := sampleFor61Seconds(t, tracking.None, func(*traffic.Meter) {}); len(all) != 61 || wakeups > 14 {
		t.Errorf("%d samples in %d wake-ups, want 61 in at most 14", len(all), wakeups)
	}
}

func TestSleepChangesNoSample(t *testing.T) {
	clients := func(m *traffic.Meter) {
		time.Sleep(7500 * time.Millisecond)
		done := m.Request("slow")
		for _, event := range []func(){func() { done(nil) }, m.Reach, func() { m.Drop(traffic.Plain) }} {
			time.Sleep(10 * time.Second)
			event()
		}
	}
	want, wakeups := sampleFor61Seconds(t, tracking.Working, clients)
	if wakeups != 61 {
		t.Errorf("%d wake-ups during a run, want one every second", wakeups)
	}
	got, _ := sampleFor61Seconds(t, tracking.None, clients)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("samples (-awake +sleeping):\n%s", diff)
	}
}

// Each sample of a full table may evict a route, so it must not be repeated.
func TestFullRouteTableIsSampledEverySecond(t *testing.T) {
	_, wakeups := sampleFor61Seconds(t, tracking.None, func(m *traffic.Meter) {
		for i := range traffic.MaxRoutes {
			m.Track([]string{"job-" + strconv.Itoa(i)})
		}
	})
	if wakeups != 61 {
		t.Errorf("%d wake-ups, want one every second", wakeups)
	}
}
