package canary_test

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// A second is what the analysis has seen in one sample.
type second struct {
	Begun, Good      int64
	Reached, Dropped bool
	Usage            bool
}

func secondOf(sample traffic.Sample, usage *rule.Resources) second {
	var sum traffic.Counts
	for _, counts := range sample.Routes {
		sum.Add(counts)
	}
	return second{
		Begun:   sum.Begun,
		Good:    sum.Good,
		Reached: sample.Reached,
		Dropped: sample.Dropped != 0,
		Usage:   usage != nil,
	}
}

// sampleFor61Seconds returns the samples of an Analyzer while the run has that status, and at how many different times
// it has taken them.
func sampleFor61Seconds(t *testing.T, run tracking.Status, clients func(*traffic.Meter)) (all []second, wakeups int) {
	var times []time.Time
	record := func(sample traffic.Sample, usage *rule.Resources) {
		all = append(all, secondOf(sample, usage))
		times = append(times, time.Now())
	}

	synctest.Test(t, func(t *testing.T) {
		meter := traffic.New()
		analyzer := canary.New(canary.Config{
			Started: guard.Complete(&guard.Started{}),
			Meter:   meter,
			Usage:   func() traffic.Usage { return traffic.Usage{} },
			Ready:   func() bool { return true },
			Sampled: record,
		})
		analyzer.Observe(canary.Facts{Run: runstate.Run{Status: run}})

		ctx, cancel := context.WithTimeout(t.Context(), 61500*time.Millisecond)
		defer cancel()
		go clients(meter)
		response.New(response.Config{}).Run(ctx, analyzer)
	})
	return all, len(slices.Compact(times))
}

func TestIdleAnalyzerSleeps(t *testing.T) {
	noClients := func(*traffic.Meter) {}

	samples, wakeups := sampleFor61Seconds(t, tracking.None, noClients)

	if len(samples) != 61 || wakeups > 14 {
		t.Errorf("%d samples in %d wake-ups, want 61 in at most 14", len(samples), wakeups)
	}
}

func TestSleepChangesNoSample(t *testing.T) {
	clients := func(meter *traffic.Meter) {
		time.Sleep(7500 * time.Millisecond)
		done := meter.Request("slow")
		time.Sleep(10 * time.Second)
		done(nil)
		time.Sleep(10 * time.Second)
		meter.Reach()
		time.Sleep(10 * time.Second)
		meter.Drop(traffic.Plain)
	}

	// During a run, the Analyzer never sleeps.
	awake, wakeups := sampleFor61Seconds(t, tracking.Working, clients)
	if wakeups != 61 {
		t.Errorf("%d wake-ups during a run, want one every second", wakeups)
	}

	sleeping, _ := sampleFor61Seconds(t, tracking.None, clients)
	if diff := cmp.Diff(awake, sleeping); diff != "" {
		t.Errorf("samples (-awake +sleeping):\n%s", diff)
	}
}

// Each sample of a full table may evict a route, so it must not be repeated.
func TestFullRouteTableIsSampledEverySecond(t *testing.T) {
	fillTable := func(meter *traffic.Meter) {
		for i := range traffic.MaxRoutes {
			meter.Track([]string{"job-" + strconv.Itoa(i)})
		}
	}

	_, wakeups := sampleFor61Seconds(t, tracking.None, fillTable)

	if wakeups != 61 {
		t.Errorf("%d wake-ups, want one every second", wakeups)
	}
}
