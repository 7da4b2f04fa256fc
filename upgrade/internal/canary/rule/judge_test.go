package rule

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

type routes = map[string]traffic.Counts

func good(n int64, latency time.Duration) traffic.Counts {
	return traffic.Counts{Begun: n, Good: n, LogLatency: float64(n) * traffic.Log(latency), Slowest: latency}
}

func steady(r routes) func(int) traffic.Sample {
	return func(int) traffic.Sample { return traffic.Sample{Routes: r, Reached: len(r) > 0} }
}

// from is before until the second at, and then after.
func from(at int, before, after func(int) traffic.Sample) func(int) traffic.Sample {
	return func(second int) traffic.Sample {
		if second < at {
			return before(second)
		}
		return after(second)
	}
}

func baselineOf(old func(int) traffic.Sample, seconds int) Baseline {
	var h History
	for second := range seconds {
		h.Add(old(second))
	}
	return h.Baseline()
}

func TestJudge(t *testing.T) {
	var (
		ok       = good(10, 20*time.Millisecond)
		failing  = traffic.Counts{Begun: 10, Failed: 10}
		rejected = traffic.Counts{Begun: 10, Rejected: 10}
		hanging  = traffic.Counts{Begun: 10}
		three    = steady(routes{"a": ok, "b": ok, "c": ok})
		silence  = steady(nil)
		portLost = func(int) traffic.Sample { return traffic.Sample{PortLost: true} }
	)
	rare := func(c traffic.Counts) func(int) traffic.Sample { // 40 routes, one in each second
		return func(second int) traffic.Sample { return steady(routes{fmt.Sprint(second % 40): c})(second) }
	}
	for _, c := range []struct {
		name     string
		old, new func(int) traffic.Sample
		want     Verdict // the worst in two minutes
		at       int     // the second in which that is reached, if it is conclusive
		text     string
	}{
		{"as before", three, three, Fine, 0, ""},
		{"no traffic after", three, silence, Fine, 0, ""},
		{"no traffic before", silence, steady(routes{traffic.Other: failing}), Fine, 0, ""},
		{"all fail", three, steady(routes{"a": failing, "b": failing, "c": failing}), Failed, 15, "any request"},
		{"all are rejected", three, steady(routes{"a": rejected, "b": rejected}), Failed, 15, "any request"},
		{"one route fails", three, steady(routes{"a": ok, "b": ok, "c": failing}), Failed, 15, "one route"},
		{"one route hangs", three, steady(routes{"a": ok, "b": ok, "c": hanging}), Failed, 16, "one route"},
		{"rare routes fail", rare(ok), rare(failing), Failed, 15, "any request"},
		{"a full table of routes fails", steady(routes{traffic.Other: ok}), steady(routes{traffic.Other: failing}), Failed, 15, ""},

		{"one route is removed", three, steady(routes{"a": ok, "b": ok, "c": rejected}), Fine, 0, ""},
		{"only that route has clients", three, steady(routes{"c": rejected}), Fine, 0, ""},
		{"most routes are removed", three, steady(routes{"a": ok, "b": rejected, "c": rejected}), Degraded, 15, "most of its routes"},
		{"routes have moved", three, steady(routes{"a": rejected, "v2": ok}), Fine, 0, ""},
		{"unknown paths fail", three, steady(routes{traffic.Other: failing}), Fine, 0, ""},
		{"a route fails as before", from(1, three, steady(routes{"a": ok, "c": failing})), steady(routes{"c": failing}), Fine, 0, ""},
		{"a long poll waits", steady(routes{"a": good(1, time.Minute)}), steady(routes{"a": hanging}), Doubt, 0, ""},

		{"failures begin later", three, from(30, three, steady(routes{"a": failing})), Degraded, 45, ""},
		{"on one route", three, from(30, three, steady(routes{"a": ok, "b": ok, "c": failing})), Degraded, 45, "one route"},
		{"they began before", from(115, three, steady(routes{"a": failing})), steady(routes{"a": failing}),
			Degraded, 15, "before the restart"},
		{"a later outage hits an unused route", three, from(30, steady(routes{"a": ok}), steady(routes{"a": failing, "c": failing})),
			Degraded, 45, ""},
		{"more errors", three, steady(routes{"a": ok, "b": {Begun: 10, Good: 9, Failed: 1, LogLatency: 9 * traffic.Log(0)}}),
			Degraded, 40, "fails 5.0% of its requests, up from 0.0%"},
		{"ten times slower", three, steady(routes{"a": good(20, 200*time.Millisecond)}),
			Degraded, 40, "takes 200ms for a request, up from 20ms"},
		{"another mix of routes", steady(routes{"a": good(100, 0), "b": good(1, time.Second)}), steady(routes{"b": good(20, time.Second)}),
			Fine, 0, ""},

		{"TLS is broken", three, func(int) traffic.Sample { return traffic.Sample{FailedHandshakes: true} }, Failed, 15, "TLS"},
		{"the port is lost", three, portLost, Failed, 15, "port"},
		{"another port was removed", three, from(1, three, portLost), Fine, 0, ""},
		{"that, and traffic has long pauses", from(30, three, from(85, silence, three)), from(60, portLost, three), Doubt, 0, ""},
		{"that, with only health checks before", func(int) traffic.Sample { return traffic.Sample{Reached: true} }, portLost, Fine, 0, ""},
	} {
		j, worst, at := New(baselineOf(c.old, 120)), Finding{}, 0
		for second := range 120 {
			if f, _ := j.Add(c.new(second), false); f.Verdict > worst.Verdict {
				worst, at = f, second+1
			}
		}
		if worst.Verdict != c.want || c.at > 0 && at != c.at || !strings.Contains(worst.Text, c.text) {
			t.Errorf("%s: %+v in second %d, want verdict %d in second %d, with %q", c.name, worst, at, c.want, c.at, c.text)
		}
	}
}

func TestResources(t *testing.T) {
	old := Resources{Heap: 10, Goroutines: 20, Descriptors: 10, CPU: 0.1, Rate: 100}
	for _, c := range []struct {
		name    string
		samples int
		now     Resources
		want    string
	}{
		{"twice as much", 3, Resources{Heap: 20, Goroutines: 40, Descriptors: 20, CPU: 0.2, Rate: 100}, ""},
		{"memory", 3, Resources{Heap: 100}, "uses 100 MiB of heap, up from at most 10 MiB"},
		{"goroutines", 3, Resources{Goroutines: 300}, "runs 300 goroutines, up from at most 20"},
		{"descriptors", 3, Resources{Descriptors: 200}, "holds 200 file descriptors, up from at most 10"},
		{"CPU", 3, Resources{CPU: 1, Rate: 100}, "uses 1.00 CPU cores, up from at most 0.10"},
		{"CPU with ten times the traffic", 3, Resources{CPU: 1, Rate: 1000}, ""},
		{"a previous binary that hardly ran", 2, Resources{Heap: 100}, ""},
	} {
		var h History
		for range c.samples {
			h.AddResources(old)
		}
		j := New(h.Baseline())
		for range alarmScore {
			j.AddResources(c.now)
		}
		if f, _ := j.Add(traffic.Sample{}, false); f.Text != c.want || (f.Verdict == Degraded) != (c.want != "") {
			t.Errorf("%s: %+v, want %q", c.name, f, c.want)
		}
	}
}

func TestLeaderMayBeSlowerAndLarger(t *testing.T) {
	base := baselineOf(steady(routes{"a": good(20, 0)}), 120)
	base.Samples = minSamples
	j := New(base)
	j.Leads = true
	for range 120 {
		j.AddResources(Resources{Heap: 1000})
		if f, _ := j.Add(steady(routes{"a": good(20, time.Second)})(0), false); f.Verdict != Fine {
			t.Fatalf("%+v", f)
		}
	}
}

func TestHistoryDropsIdleRoutes(t *testing.T) {
	var h History
	ok, droppedAt := good(1, 0), map[string]int{}
	h.Add(traffic.Sample{Routes: routes{"once": ok}})
	for range 10 {
		h.Add(traffic.Sample{Routes: routes{"often": ok}})
	}
	if !h.Baseline().HasTraffic() {
		t.Error("no traffic after 11 seconds with requests")
	}
	for second := range idleRoute {
		_, dropped := h.Add(traffic.Sample{})
		for _, name := range dropped {
			droppedAt[name] = second + 1
		}
	}
	if b := h.Baseline(); droppedAt["once"] != idleRareRoute-10 || droppedAt["often"] != idleRoute || b.HasTraffic() || len(b.Routes) > 0 {
		t.Errorf("dropped at %v, baseline %+v", droppedAt, b)
	}
}

// The next binary reads the baseline from the journal, so these keys must stay.
func TestBaselineFormat(t *testing.T) {
	const stored = `{"routes":{"GET /":{"seconds":1,"barren":2,"ended":3,"good":4,"failed":5,"log_latency":-6.5,"slowest":7,` +
		`"dry":8,"idle":9}},"total":{"seconds":1},"tls":{"seconds":2},"port":{"seconds":3},"warm_up":4,"led":true,` +
		`"peak":{"heap_mib":1,"goroutines":2,"descriptors":3,"cpu":4,"rate":5},"samples":6}`
	var b Baseline
	if err := json.Unmarshal([]byte(stored), &b); err != nil {
		t.Fatal(err)
	}
	if again, err := json.Marshal(b); err != nil || string(again) != stored {
		t.Errorf("%s, %v", again, err)
	}
}
