package rule

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// An attempt is the result of a trial beside a standby.
type attempt struct {
	worst  Verdict
	at     int // the second of that verdict, if it is conclusive
	failed int // seconds in which the binary had the clients, and served none on some route
}

// tryBesideStandby runs a trial of two minutes. The binary gets the traffic of load only while it has the clients, but
// always gets that of late. The standby is fit for the first fitFor seconds.
func tryBesideStandby(base Baseline, load, late workload, fitFor int) (result attempt) {
	j := New(base)
	for second := range 120 {
		sample := late(second)
		if !j.Aside() {
			sample = load(second)
		}
		for _, counts := range sample.Routes {
			if counts.Begun > 0 && !counts.Works() {
				result.failed++
				break
			}
		}

		j.Standby = second < fitFor
		found, _ := j.Add(sample, false)
		result.worst = max(result.worst, found.Verdict)
		if found.Verdict >= Degraded {
			result.at = second + 1
			return result
		}
	}
	return result
}

func TestSecondTry(t *testing.T) {
	var (
		ok       = good(10, 20*time.Millisecond)
		failing  = traffic.Counts{Begun: 10, Failed: 10}
		hanging  = traffic.Counts{Begun: 10, Age: 900 * time.Millisecond}
		rejected = traffic.Counts{Begun: 10, Rejected: 10}

		healthy = steady(routes{"a": ok, "b": ok})
		broken  = steady(routes{"a": failing, "b": failing})
		hung    = steady(routes{"a": hanging, "b": hanging})
		nothing = steady(nil)
	)

	// everyFifth has one success in five seconds, and other in the rest.
	everyFifth := func(other traffic.Counts) workload {
		return func(second int) traffic.Sample {
			if second%5 == 4 {
				return sampleOf(routes{"a": good(1, 0)})
			}
			return sampleOf(routes{"a": other})
		}
	}

	tests := []struct {
		name           string
		old, new, late workload // nil means healthy for old, and nothing for late
		unfitAfter     int      // seconds; 0 if never
		want           attempt
	}{
		{name: "good", new: healthy, want: attempt{worst: Fine}},
		{name: "all fail", new: broken, want: attempt{worst: Failed, at: 17, failed: 2}},
		{
			name: "one route fails",
			new:  steady(routes{"a": ok, "b": failing}),
			want: attempt{worst: Failed, at: 17, failed: 2},
		},
		{
			name: "one request a second",
			old:  steady(routes{"a": good(1, 0)}),
			new:  steady(routes{"a": {Begun: 1, Failed: 1}}),
			want: attempt{worst: Failed, at: 21, failed: 6},
		},
		{name: "requests hang", new: hung, want: attempt{worst: Failed, at: 32, failed: 2}},
		{
			name: "requests hang on a route that was slow",
			old:  steady(routes{"a": good(10, 2*time.Second)}),
			new:  steady(routes{"a": hanging}),
			want: attempt{worst: Failed, at: 40, failed: 10},
		},
		{
			name: "the second try is only slow",
			new:  from(25, hung, healthy),
			late: from(24, nothing, steady(routes{"a": {Good: 20}, "b": {Good: 20}})),
			want: attempt{worst: Doubt, failed: 2},
		},
		{
			name: "a burst has just begun",
			new:  from(1, steady(routes{"a": {Begun: 6, Age: 5 * time.Millisecond}}), healthy),
			late: broken, // if it stepped aside, it would fail for longer
			want: attempt{worst: Doubt, failed: 1},
		},
		{name: "a warm-up of 14 s", new: from(14, broken, healthy), want: attempt{worst: Doubt, failed: 1}},
		{
			name: "a warm-up of 40 s, after one of 20 s",
			old:  from(20, steady(routes{traffic.Other: failing}), healthy),
			new:  from(40, broken, healthy),
			want: attempt{worst: Doubt, failed: 3},
		},
		{
			name: "a client that is slow to leave",
			new:  from(16, broken, healthy),
			late: from(5, broken, nothing),
			want: attempt{worst: Doubt, failed: 5},
		},
		{
			name:       "the standby fails too",
			new:        broken,
			unfitAfter: 3,
			want:       attempt{worst: Failed, at: 18, failed: 15},
		},
		{
			name:       "the standby fails too, in a short outage",
			new:        from(10, broken, healthy),
			unfitAfter: 3,
			want:       attempt{worst: Doubt, failed: 7},
		},

		// These are judged as without a standby.
		{
			name: "rejections",
			new:  steady(routes{"a": rejected, "b": rejected}),
			want: attempt{worst: Failed, at: 15, failed: 15},
		},
		{
			name: "a later outage",
			new:  from(30, healthy, broken),
			want: attempt{worst: Degraded, at: 45, failed: 15},
		},
		{
			name: "a route that was unreliable",
			old:  steady(routes{"a": {Begun: 10, Good: 9, Failed: 1}}),
			new:  steady(routes{"a": failing}),
			want: attempt{worst: Failed, at: 15, failed: 15},
		},
		{
			name: "a client adds failures to little traffic",
			old:  everyFifth(traffic.Counts{}),
			new:  from(20, everyFifth(failing), everyFifth(traffic.Counts{})),
			want: attempt{worst: Doubt, failed: 16},
		},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			old := tc.old
			if old == nil {
				old = healthy
			}
			late := tc.late
			if late == nil {
				late = nothing
			}
			fitFor := tc.unfitAfter
			if fitFor == 0 {
				fitFor = 1000
			}

			if got := tryBesideStandby(baselineOf(old, 120), tc.new, late, fitFor); got != tc.want {
				t.Errorf("got %+v, want %+v", got, tc.want)
			}
		})
	}
}
