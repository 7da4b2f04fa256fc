package rule

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

type routes = map[string]traffic.Counts

func good(n int64, latency time.Duration) traffic.Counts {
	return traffic.Counts{Begun: n, Good: n, LogLatency: float64(n) * traffic.Log(latency), Slowest: latency}
}

func steady(r routes) func(int) traffic.Sample {
	return func(int) traffic.Sample { return traffic.Sample{Routes: r, Reached: len(r) > 0} }
}

// from returns traffic that follows before until the second at, and then after.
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
		h.Add(old(second), true)
	}
	return h.Baseline()
}

func TestJudge(t *testing.T) {
	var (
		ok       = good(10, 20*time.Millisecond)
		failing  = traffic.Counts{Begun: 10, Failed: 10}
		rejected = traffic.Counts{Begun: 10, Rejected: 10}
		hanging  = traffic.Counts{Begun: 10}
		locked   = traffic.Counts{Begun: 10, Rejected: 10, Unauthorized: 10}
		open     = traffic.Counts{Open: 3}
		three    = steady(routes{"a": ok, "b": ok, "c": ok})
		silence  = steady(nil)
		portLost = func(int) traffic.Sample { return traffic.Sample{PortLost: true} }
	)
	filled := ok
	hollow := ok
	filled.Outline, hollow.Outline = &withBody, &withoutBody
	dropped := func(p traffic.Protocol) func(int) traffic.Sample {
		return func(int) traffic.Sample { return traffic.Sample{Dropped: p} }
	}
	plainOnly := func(int) traffic.Sample {
		return traffic.Sample{Routes: routes{"a": ok}, Reached: true, Served: traffic.Plain}
	}
	busy := func(c traffic.Counts) func(int) traffic.Sample { return steady(routes{"a": good(50, 0), "c": c}) }
	rare := func(c traffic.Counts) func(int) traffic.Sample { // 20 routes, one in each second
		return func(second int) traffic.Sample { return steady(routes{fmt.Sprint(second % 20): c})(second) }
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

		{"all fail at first, and one is not tried again", three, from(10, steady(routes{"a": failing, "c": failing}),
			steady(routes{"a": ok})), Doubt, 0, ""},
		{"an outage from before hits a rare route",
			from(1, three, from(110, steady(routes{"a": ok}), steady(routes{"a": failing}))),
			steady(routes{"c": failing}), Degraded, 15, "before the restart"},
		{"two routes fail", three, steady(routes{"a": ok, "b": failing, "c": failing}), Failed, 15, "on 2 routes"},
		{"traffic returns late, and soon hangs", three, from(40, silence, from(43, three, steady(routes{"a": hanging}))),
			Failed, 59, ""},

		{"a route with a sixth is removed", busy(ok), busy(rejected), Degraded, 15, "rejects"},
		{"a route with a third rejects", three, steady(routes{"a": ok, "b": ok, "c": rejected}),
			Degraded, 15, "rejects all requests on one route"},
		{"only that route has clients", three, steady(routes{"c": rejected}), Degraded, 15, "rejects"},
		{"it was busy long ago", from(10, steady(routes{"c": good(100, 0)}), steady(routes{"a": good(50, 0)})),
			busy(rejected), Degraded, 67, "rejects"},
		{"it rejected before the restart", from(110, three, steady(routes{"a": ok, "c": rejected})),
			steady(routes{"a": ok, "c": rejected}), Fine, 0, ""},
		{"one rejection, and then silence", three, from(1, three, from(2, steady(routes{"a": rejected}), silence)),
			Fine, 0, ""},
		{"most routes are removed", steady(routes{"a": good(500, 0), "b": ok, "c": ok}),
			steady(routes{"a": ok, "b": rejected, "c": rejected}), Degraded, 15, "on 1 more"},
		{"most routes were used once, and are removed",
			from(1, steady(routes{"b": good(1, 0), "c": good(1, 0)}), steady(routes{"a": ok})),
			steady(routes{"a": ok, "b": rejected, "c": rejected}), Fine, 0, ""},
		{"all sessions are lost", three, steady(routes{"a": locked, "b": locked, "c": locked}), Degraded, 15, "on 2 more"},
		{"that, and one route is removed", three, steady(routes{"a": locked, "b": rejected}), Degraded, 15, "on 1 more"},
		{"that, and one route fails", three, steady(routes{"a": locked, "b": locked, "c": failing}), Failed, 15, "one route"},
		{"a scanner tries values", steady(routes{"GET /*": ok, "GET /a/{b}": ok}),
			steady(routes{"GET /*": rejected, "GET /a/{b}": rejected}), Degraded, 15, ""},

		{"bodies are empty", steady(routes{"a": filled, "b": filled}), steady(routes{"a": filled, "b": hollow}),
			Degraded, 31, "sends only empty bodies on one route"},
		{"on a route with a sixth", busy(filled), busy(hollow), Degraded, 31, "empty"},
		{"as they were before", steady(routes{"a": hollow}), steady(routes{"a": hollow}), Fine, 0, ""},
		{"clients have everything cached", steady(routes{"a": filled}), steady(routes{"a": ok}), Fine, 0, ""},

		{"no subscriber can return", from(1, busy(good(3, 0)), busy(open)), busy(failing), Failed, 15, "one route"},
		{"they are refused", from(1, steady(routes{"c": ok}), steady(routes{"a": ok, "c": open})),
			steady(routes{"a": ok, "c": rejected}), Degraded, 15, "rejects"},
		{"many subscribers do not hide a route that rejects",
			steady(routes{"a": ok, "b": ok, "c": {Begun: 1, Good: 1, Open: 1000}}),
			steady(routes{"a": ok, "b": rejected, "c": open}), Degraded, 15, "rejects"},
		{"they are refused once, and give up", from(1, busy(good(3, 0)), busy(open)),
			from(1, busy(rejected), busy(traffic.Counts{})), Degraded, 31, "none of 3 streams"},
		{"they fail once, and give up", from(1, busy(good(3, 0)), busy(open)),
			from(1, busy(failing), busy(traffic.Counts{})), Degraded, 31, "none of 3 streams"},
		{"they fail once, and return", from(1, busy(good(3, 0)), busy(open)),
			from(1, busy(failing), from(20, busy(traffic.Counts{}), busy(open))), Doubt, 0, ""},
		{"they return late, and one client has always failed",
			from(1, busy(good(3, 0)), busy(traffic.Counts{Begun: 1, Failed: 1, Open: 3})),
			from(30, busy(traffic.Counts{Begun: 1, Failed: 1}), busy(open)), Doubt, 0, ""},
		{"they return, and one client fails", from(1, steady(routes{"c": ok}), steady(routes{"c": open})),
			steady(routes{"c": {Begun: 1, Failed: 1, Open: 3}}), Doubt, 0, ""},
		{"an open stream does not excuse other routes", three, steady(routes{"a": rejected, "b": rejected, "c": open}),
			Failed, 15, "any request"},
		{"a request that follows each start fails", from(1, busy(good(1, 0)), busy(traffic.Counts{})), busy(failing),
			Failed, 15, "one route"},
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

		{"TLS is broken", three, dropped(traffic.TLS), Failed, 15, "TLS"},
		{"every connection times out", plainOnly, dropped(traffic.Plain | traffic.TLS), Failed, 15, "every connection"},
		{"a scanner tries TLS", plainOnly, dropped(traffic.TLS), Fine, 0, ""},
		{"connections fail after a request", three, from(1, three, dropped(traffic.TLS)), Fine, 0, ""},
		{"the port is lost", three, portLost, Failed, 15, "port"},
		{"another port was removed", three, from(1, three, portLost), Fine, 0, ""},
		{"that, and traffic has long pauses", from(30, three, from(85, silence, three)), from(60, portLost, three), Doubt, 0, ""},
		{"that, with only health checks before", func(int) traffic.Sample { return traffic.Sample{Reached: true} }, portLost, Fine, 0, ""},
	} {
		j := New(baselineOf(c.old, 120))
		worst := Finding{}
		at := 0
		for second := range 120 {
			if f, _ := j.Add(c.new(second), false); f.Verdict > worst.Verdict {
				worst = f
				at = second + 1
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
		for range limits.AlarmScore {
			j.AddResources(c.now)
		}
		if f, _ := j.Add(traffic.Sample{}, false); f.Text != c.want || (f.Verdict == Degraded) != (c.want != "") {
			t.Errorf("%s: %+v, want %q", c.name, f, c.want)
		}
	}
}

func TestLeaderMayBeSlowerAndLarger(t *testing.T) {
	base := baselineOf(steady(routes{"a": good(20, 0)}), 120)
	base.Samples = limits.MinResourceSamples
	j := New(base)
	j.Leads = true
	for range 120 {
		j.AddResources(Resources{Heap: 1000})
		if f, _ := j.Add(steady(routes{"a": good(20, time.Second)})(0), false); f.Verdict != Fine {
			t.Fatalf("%+v", f)
		}
	}
}

func TestGarbageIsCollectedBeforeAnAlarm(t *testing.T) {
	var h History
	for range limits.MinResourceSamples {
		h.AddResources(Resources{Heap: 10})
	}
	j := New(h.Baseline())
	var asked []int
	for sample := 1; sample <= 2*limits.MaxScore; sample++ {
		if j.AddResources(Resources{Heap: 200}) {
			asked = append(asked, sample)
		}
	}
	if !slices.Equal(asked, []int{1, limits.AlarmScore - 1}) {
		t.Errorf("collections after the samples %v", asked)
	}
}

// last feeds a Judge for that many seconds, and returns the last finding.
func last(j *Judge, traffic func(int) traffic.Sample, seconds int) (f Finding) {
	for second := range seconds {
		f, _ = j.Add(traffic(second), false)
	}
	return f
}

func TestWarmUpOfOneRoute(t *testing.T) {
	ok := good(5, 0)
	failing := traffic.Counts{Begun: 5, Failed: 5}
	first := good(5, 0)
	first.Missed = true
	base := baselineOf(from(25, steady(routes{"a": ok, traffic.Other: failing}),
		from(26, steady(routes{"a": ok, "cold": first}), steady(routes{"a": ok, "cold": ok}))), 120)
	cold := steady(routes{"a": ok, "cold": failing})
	for name, c := range map[string]struct {
		base    Baseline
		traffic func(int) traffic.Sample
		seconds int
		want    Verdict
	}{
		"within three times as long":     {base, cold, 75, Doubt},
		"after that":                     {base, cold, 76, Failed},
		"if it ends in time":             {base, from(70, cold, steady(routes{"a": ok, "cold": ok})), 71, Fine},
		"if only that route has clients": {base, steady(routes{"cold": failing}), 75, Doubt},
		"for another route":              {base, steady(routes{"a": failing, "cold": failing}), 15, Failed},
		"for a leader":                   {base.WithoutStart(), cold, 15, Failed},
	} {
		if f := last(New(c.base), c.traffic, c.seconds); f.Verdict != c.want {
			t.Errorf("%s: %+v, want %d", name, f, c.want)
		}
	}
}

func TestOnlyEvidenceEndsAnAlarm(t *testing.T) {
	both := steady(routes{"a": good(5, 0), "b": good(5, 0)})
	j := New(baselineOf(both, 120))
	last(j, steady(routes{"a": good(5, 0), "b": {Begun: 5, Rejected: 5}}), 20)
	j.Skip()
	if f := last(j, steady(routes{"a": good(5, 0)}), 2*limits.StreakExpiry); f.Verdict != Degraded {
		t.Errorf("after its clients have given up: %+v", f)
	}
	if f := last(j, both, 1); f.Verdict != Doubt {
		t.Errorf("after one success: %+v", f)
	}
	if f := last(j, both, 2*limits.MinStreakSeconds); f.Verdict != Fine {
		t.Errorf("after a recovery: %+v", f)
	}
}

func TestSilence(t *testing.T) {
	ok := steady(routes{"a": good(1, 0)})
	silence := steady(nil)
	rare := func(second int) traffic.Sample { return steady(routes{fmt.Sprint(second % 30): good(1, 0)})(second) }
	for name, c := range map[string]struct {
		old, new func(int) traffic.Sample
		want     int // seconds of waiting
	}{
		"steady traffic":     {ok, ok, 1},
		"no traffic before":  {silence, silence, 0},
		"no traffic after":   {ok, silence, 60},
		"only unknown paths": {ok, steady(routes{traffic.Other: good(1, 0)}), 60},
		"only a rare route": {
			steady(routes{"a": good(10, 0), "probe": good(1, 0)}), steady(routes{"probe": good(1, 0)}), 60,
		},
		"many rare routes":              {rare, rare, 3},
		"only rejections":               {ok, steady(routes{"a": {Begun: 1, Rejected: 1}}), 60},
		"it returns late":               {ok, from(30, silence, ok), 36},
		"it had a pause of 50 s":        {from(60, ok, from(110, silence, ok)), silence, 60},
		"it returns after such a pause": {from(60, ok, from(110, silence, ok)), from(30, silence, ok), 31},
		"its pause has not ended":       {from(80, ok, silence), silence, 60},
		"its clients have left":         {from(55, ok, silence), silence, 0},
		"it had a few requests":         {from(113, silence, ok), silence, 14},
		"it had only streams":           {from(1, ok, steady(routes{"a": {Open: 1}})), silence, 60},
	} {
		j := New(baselineOf(c.old, 120))
		waited := 0
		for ; j.AwaitsTraffic() > 0; waited++ {
			j.Add(c.new(waited), false)
		}
		if waited != c.want {
			t.Errorf("%s: waits for %d s, want %d s", name, waited, c.want)
		}
	}
}

func TestFindingNamesTheWorstRoute(t *testing.T) {
	for name, broken := range map[string]traffic.Counts{
		"failing":      {Begun: 10, Failed: 10},
		"half failing": {Begun: 10, Good: 5, Failed: 5, LogLatency: 5 * traffic.Log(0)},
		"slow":         good(10, 10*time.Second),
		"rejecting":    {Begun: 10, Rejected: 10},
		"empty":        {Begun: 10, Good: 10, Outline: &withoutBody, LogLatency: 10 * traffic.Log(0)},
	} {
		for _, pattern := range []bool{false, true} {
			ok := good(10, 0)
			ok.Outline = &withBody
			ok.Pattern = pattern
			j := New(baselineOf(steady(routes{"GET /a": ok, "GET /invoices": ok, "GET /z": ok}), 120))
			f := last(j, steady(routes{"GET /a": ok, "GET /invoices": broken, "GET /z": ok}), 60)
			if strings.Contains(f.Text, "GET /invoices") != pattern || (f.Route == "GET /invoices") == pattern {
				t.Errorf("%s, pattern %v: %+v", name, pattern, f)
			}
		}
	}
}

// The next binary reads the baseline from the journal, so these keys must stay.
func TestBaselineFormat(t *testing.T) {
	const stored = `{"endpoints":{"GET /":{"seconds":1,"barren":2,"ended":3,"good":4,"failed":5,"log_latency":-6.5,` +
		`"log_squares":8,"slowest":7,"dry":8,"idle":9,"recent":1,"open":5,"streams":6,"content":2,"empty":3,` +
		`"habits":"AAABAg==","warm_up":4,"pattern":true}},` +
		`"all":{"seconds":1},"tls":{"seconds":2},"port":{"seconds":3},"served":3,"silence":7,"warm_up":4,"led":true,` +
		`"revision":1,"peak":{"heap_mib":1,"goroutines":2,"descriptors":3,"cpu":4,"rate":5},"samples":6}`
	b, _ := Decode([]byte(stored))
	if again, err := json.Marshal(b); err != nil || string(again) != stored || b.Watched().Prefixes {
		t.Errorf("%s, %v", again, err)
	}
}

func TestBaselineOf9f6fcb3c(t *testing.T) {
	const route = `{"seconds":50,"ended":500,"good":500,"log_latency":-2300,"slowest":7}`
	b, _ := Decode([]byte(`{"routes":{"GET /users":` + route + `,"POST /users":` + route + `},"total":` + route +
		`,"tls":{"seconds":50,"good":50},"port":{"seconds":80,"good":50,"slowest":30000000000},"peak":{}}`))
	if w := b.Watched(); !w.Prefixes || len(w.Names) != 2 || !b.HasTraffic() || b.longestSilence() != 30 {
		t.Errorf("%+v", b)
	}
	for want, broken := range map[Verdict]traffic.Counts{
		Failed: {Begun: 5, Failed: 5}, Degraded: {Begun: 5, Rejected: 5},
		Fine: {Begun: 5, Good: 5, Empty: true, LogLatency: -23},
	} {
		if f := last(New(b), steady(routes{"GET /users": good(5, 0), "POST /users": broken}), 20); f.Verdict != want {
			t.Errorf("%+v: %+v", broken, f)
		}
	}
}
