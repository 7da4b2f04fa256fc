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

// Each binary runs for two minutes.
func TestJudge(t *testing.T) {
	// One second of one route.
	var (
		ok       = good(10, 20*time.Millisecond)
		failing  = traffic.Counts{Begun: 10, Failed: 10}
		rejected = traffic.Counts{Begun: 10, Rejected: 10}
		hanging  = traffic.Counts{Begun: 10}
		locked   = traffic.Counts{Begun: 10, Rejected: 10, Unauthorized: 10}
		open     = traffic.Counts{Open: 3}
		filled   = inspected(ok, &withBody)
		hollow   = inspected(ok, &withoutBody)
	)

	// The traffic of a whole binary.
	var (
		three     = steady(routes{"a": ok, "b": ok, "c": ok})
		silence   = steady(nil)
		portLost  = repeat(traffic.Sample{PortLost: true})
		plainOnly = repeat(traffic.Sample{Routes: routes{"a": ok}, Reached: true, Served: traffic.Plain})
	)
	dropped := func(p traffic.Protocol) workload { return repeat(traffic.Sample{Dropped: p}) }

	// busy has c on the route "c", beside a busy and healthy one.
	busy := func(c traffic.Counts) workload { return steady(routes{"a": good(50, 0), "c": c}) }

	// rare has c on 20 routes, one in each second.
	rare := func(c traffic.Counts) workload {
		return func(second int) traffic.Sample { return sampleOf(routes{fmt.Sprint(second % 20): c}) }
	}

	tests := []struct {
		name     string
		old, new workload
		want     Verdict // the worst one
		wantAt   int     // the second in which that is reached, if it is conclusive
		wantText string
	}{
		// Routes that only fail.
		{
			name: "as before",
			old:  three,
			new:  three,
			want: Fine,
		},
		{
			name: "no traffic after",
			old:  three,
			new:  silence,
			want: Fine,
		},
		{
			name: "no traffic before",
			old:  silence,
			new:  steady(routes{traffic.Other: failing}),
			want: Fine,
		},
		{
			name:     "all fail",
			old:      three,
			new:      steady(routes{"a": failing, "b": failing, "c": failing}),
			want:     Failed,
			wantAt:   15,
			wantText: "any request",
		},
		{
			name:     "all are rejected",
			old:      three,
			new:      steady(routes{"a": rejected, "b": rejected}),
			want:     Failed,
			wantAt:   15,
			wantText: "any request",
		},
		{
			name:     "one route fails",
			old:      three,
			new:      steady(routes{"a": ok, "b": ok, "c": failing}),
			want:     Failed,
			wantAt:   15,
			wantText: "one route",
		},
		{
			name:     "one route hangs",
			old:      three,
			new:      steady(routes{"a": ok, "b": ok, "c": hanging}),
			want:     Failed,
			wantAt:   16,
			wantText: "one route",
		},
		{
			name:     "rare routes fail",
			old:      rare(ok),
			new:      rare(failing),
			want:     Failed,
			wantAt:   15,
			wantText: "any request",
		},
		{
			name:   "a full table of routes fails",
			old:    steady(routes{traffic.Other: ok}),
			new:    steady(routes{traffic.Other: failing}),
			want:   Failed,
			wantAt: 15,
		},

		{
			name: "all fail at first, and one is not tried again",
			old:  three,
			new: from(10, steady(routes{"a": failing, "c": failing}),
				steady(routes{"a": ok})),
			want: Doubt,
		},
		{
			name:     "an outage from before hits a rare route",
			old:      from(1, three, from(110, steady(routes{"a": ok}), steady(routes{"a": failing}))),
			new:      steady(routes{"c": failing}),
			want:     Degraded,
			wantAt:   15,
			wantText: "before the restart",
		},
		{
			name:     "two routes fail",
			old:      three,
			new:      steady(routes{"a": ok, "b": failing, "c": failing}),
			want:     Failed,
			wantAt:   15,
			wantText: "on 2 routes",
		},
		{
			name:   "traffic returns late, and soon hangs",
			old:    three,
			new:    from(40, silence, from(43, three, steady(routes{"a": hanging}))),
			want:   Failed,
			wantAt: 59,
		},

		// Routes that only reject.
		{
			name:     "a route with a sixth is removed",
			old:      busy(ok),
			new:      busy(rejected),
			want:     Degraded,
			wantAt:   15,
			wantText: "rejects",
		},
		{
			name:     "a route with a third rejects",
			old:      three,
			new:      steady(routes{"a": ok, "b": ok, "c": rejected}),
			want:     Degraded,
			wantAt:   15,
			wantText: "rejects all requests on one route",
		},
		{
			name:     "the only route with clients rejects",
			old:      three,
			new:      steady(routes{"c": rejected}),
			want:     Degraded,
			wantAt:   15,
			wantText: "rejects",
		},
		{
			name:     "a route that was busy long ago rejects",
			old:      from(10, steady(routes{"c": good(100, 0)}), steady(routes{"a": good(50, 0)})),
			new:      busy(rejected),
			want:     Degraded,
			wantAt:   67,
			wantText: "rejects",
		},
		{
			name: "a route rejected before the restart too",
			old:  from(110, three, steady(routes{"a": ok, "c": rejected})),
			new:  steady(routes{"a": ok, "c": rejected}),
			want: Fine,
		},
		{
			name: "one rejection, and then silence",
			old:  three,
			new:  from(1, three, from(2, steady(routes{"a": rejected}), silence)),
			want: Fine,
		},
		{
			name:     "most routes are removed",
			old:      steady(routes{"a": good(500, 0), "b": ok, "c": ok}),
			new:      steady(routes{"a": ok, "b": rejected, "c": rejected}),
			want:     Degraded,
			wantAt:   15,
			wantText: "on 1 more",
		},
		{
			name: "most routes were used once, and are removed",
			old:  from(1, steady(routes{"b": good(1, 0), "c": good(1, 0)}), steady(routes{"a": ok})),
			new:  steady(routes{"a": ok, "b": rejected, "c": rejected}),
			want: Fine,
		},
		{
			name:     "all sessions are lost",
			old:      three,
			new:      steady(routes{"a": locked, "b": locked, "c": locked}),
			want:     Degraded,
			wantAt:   15,
			wantText: "on 2 more",
		},
		{
			name:     "all sessions are lost, and one route is removed",
			old:      three,
			new:      steady(routes{"a": locked, "b": rejected}),
			want:     Degraded,
			wantAt:   15,
			wantText: "on 1 more",
		},
		{
			name:     "all sessions are lost, and one route fails",
			old:      three,
			new:      steady(routes{"a": locked, "b": locked, "c": failing}),
			want:     Failed,
			wantAt:   15,
			wantText: "one route",
		},
		{
			name:   "a scanner tries values",
			old:    steady(routes{"GET /*": ok, "GET /a/{b}": ok}),
			new:    steady(routes{"GET /*": rejected, "GET /a/{b}": rejected}),
			want:   Degraded,
			wantAt: 15,
		},

		// Lost content.
		{
			name:     "bodies are empty",
			old:      steady(routes{"a": filled, "b": filled}),
			new:      steady(routes{"a": filled, "b": hollow}),
			want:     Degraded,
			wantAt:   31,
			wantText: "sends only empty bodies on one route",
		},
		{
			name:     "bodies are empty on a route with a sixth",
			old:      busy(filled),
			new:      busy(hollow),
			want:     Degraded,
			wantAt:   31,
			wantText: "empty",
		},
		{
			name: "bodies are empty, as they were before",
			old:  steady(routes{"a": hollow}),
			new:  steady(routes{"a": hollow}),
			want: Fine,
		},
		{
			name: "clients have everything cached",
			old:  steady(routes{"a": filled}),
			new:  steady(routes{"a": ok}),
			want: Fine,
		},

		// Streams, and other special routes.
		{
			name:     "no subscriber can return",
			old:      from(1, busy(good(3, 0)), busy(open)),
			new:      busy(failing),
			want:     Failed,
			wantAt:   15,
			wantText: "one route",
		},
		{
			name:     "subscribers are refused",
			old:      from(1, steady(routes{"c": ok}), steady(routes{"a": ok, "c": open})),
			new:      steady(routes{"a": ok, "c": rejected}),
			want:     Degraded,
			wantAt:   15,
			wantText: "rejects",
		},
		{
			name:     "many subscribers do not hide a route that rejects",
			old:      steady(routes{"a": ok, "b": ok, "c": {Begun: 1, Good: 1, Open: 1000}}),
			new:      steady(routes{"a": ok, "b": rejected, "c": open}),
			want:     Degraded,
			wantAt:   15,
			wantText: "rejects",
		},
		{
			name:     "subscribers are refused once, and give up",
			old:      from(1, busy(good(3, 0)), busy(open)),
			new:      from(1, busy(rejected), busy(traffic.Counts{})),
			want:     Degraded,
			wantAt:   31,
			wantText: "none of 3 streams",
		},
		{
			name:     "subscribers fail once, and give up",
			old:      from(1, busy(good(3, 0)), busy(open)),
			new:      from(1, busy(failing), busy(traffic.Counts{})),
			want:     Degraded,
			wantAt:   31,
			wantText: "none of 3 streams",
		},
		{
			name: "subscribers fail once, and return",
			old:  from(1, busy(good(3, 0)), busy(open)),
			new:  from(1, busy(failing), from(20, busy(traffic.Counts{}), busy(open))),
			want: Doubt,
		},
		{
			name: "subscribers return late, and one client has always failed",
			old:  from(1, busy(good(3, 0)), busy(traffic.Counts{Begun: 1, Failed: 1, Open: 3})),
			new:  from(30, busy(traffic.Counts{Begun: 1, Failed: 1}), busy(open)),
			want: Doubt,
		},
		{
			name: "subscribers return, and one client fails",
			old:  from(1, steady(routes{"c": ok}), steady(routes{"c": open})),
			new:  steady(routes{"c": {Begun: 1, Failed: 1, Open: 3}}),
			want: Doubt,
		},
		{
			name:     "an open stream does not excuse other routes",
			old:      three,
			new:      steady(routes{"a": rejected, "b": rejected, "c": open}),
			want:     Failed,
			wantAt:   15,
			wantText: "any request",
		},
		{
			name:     "a request that follows each start fails",
			old:      from(1, busy(good(1, 0)), busy(traffic.Counts{})),
			new:      busy(failing),
			want:     Failed,
			wantAt:   15,
			wantText: "one route",
		},
		{
			name: "unknown paths fail",
			old:  three,
			new:  steady(routes{traffic.Other: failing}),
			want: Fine,
		},
		{
			name: "a route fails as before",
			old:  from(1, three, steady(routes{"a": ok, "c": failing})),
			new:  steady(routes{"c": failing}),
			want: Fine,
		},
		{
			name: "a long poll waits",
			old:  steady(routes{"a": good(1, time.Minute)}),
			new:  steady(routes{"a": hanging}),
			want: Doubt,
		},

		// Degradation that causes no rollback.
		{
			name:   "failures begin later",
			old:    three,
			new:    from(30, three, steady(routes{"a": failing})),
			want:   Degraded,
			wantAt: 45,
		},
		{
			name:     "failures begin later on one route",
			old:      three,
			new:      from(30, three, steady(routes{"a": ok, "b": ok, "c": failing})),
			want:     Degraded,
			wantAt:   45,
			wantText: "one route",
		},
		{
			name:     "failures began before the restart",
			old:      from(115, three, steady(routes{"a": failing})),
			new:      steady(routes{"a": failing}),
			want:     Degraded,
			wantAt:   15,
			wantText: "before the restart",
		},
		{
			name:   "a later outage hits an unused route",
			old:    three,
			new:    from(30, steady(routes{"a": ok}), steady(routes{"a": failing, "c": failing})),
			want:   Degraded,
			wantAt: 45,
		},
		{
			name:     "more errors",
			old:      three,
			new:      steady(routes{"a": ok, "b": {Begun: 10, Good: 9, Failed: 1, LogLatency: 9 * traffic.Log(0)}}),
			want:     Degraded,
			wantAt:   40,
			wantText: "fails 5.0% of its requests, up from 0.0%",
		},
		{
			name:     "ten times slower",
			old:      three,
			new:      steady(routes{"a": good(20, 200*time.Millisecond)}),
			want:     Degraded,
			wantAt:   40,
			wantText: "takes 200ms for a request, up from 20ms",
		},
		{
			name: "another mix of routes",
			old:  steady(routes{"a": good(100, 0), "b": good(1, time.Second)}),
			new:  steady(routes{"b": good(20, time.Second)}),
			want: Fine,
		},

		// Clients that reach no handler.
		{
			name:     "TLS is broken",
			old:      three,
			new:      dropped(traffic.TLS),
			want:     Failed,
			wantAt:   15,
			wantText: "TLS",
		},
		{
			name:     "every connection times out",
			old:      plainOnly,
			new:      dropped(traffic.Plain | traffic.TLS),
			want:     Failed,
			wantAt:   15,
			wantText: "every connection",
		},
		{
			name: "a scanner tries TLS",
			old:  plainOnly,
			new:  dropped(traffic.TLS),
			want: Fine,
		},
		{
			name: "connections fail after a request",
			old:  three,
			new:  from(1, three, dropped(traffic.TLS)),
			want: Fine,
		},
		{
			name:     "the port is lost",
			old:      three,
			new:      portLost,
			want:     Failed,
			wantAt:   15,
			wantText: "port",
		},
		{
			name: "another port was removed",
			old:  three,
			new:  from(1, three, portLost),
			want: Fine,
		},
		{
			name: "another port was removed, and traffic has long pauses",
			old:  from(30, three, from(85, silence, three)),
			new:  from(60, portLost, three),
			want: Doubt,
		},
		{
			name: "a port was removed, with only health checks before",
			old:  repeat(traffic.Sample{Reached: true}),
			new:  portLost,
			want: Fine,
		},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			judge := New(baselineOf(tc.old, 120))

			worst, at := worstFinding(judge, tc.new, 120)

			wantVerdict(t, worst, tc.want)
			wantText(t, worst, tc.wantText)
			if tc.wantAt > 0 && at != tc.wantAt {
				t.Errorf("the verdict is reached in second %d, want %d", at, tc.wantAt)
			}
		})
	}
}

func TestResources(t *testing.T) {
	old := Resources{Heap: 10, Goroutines: 20, Descriptors: 10, CPU: 0.1, Rate: 100}
	tests := []struct {
		name       string
		oldSamples int
		new        Resources
		want       Verdict
		wantText   string
	}{
		{
			name:       "twice as much",
			oldSamples: 3,
			new:        Resources{Heap: 20, Goroutines: 40, Descriptors: 20, CPU: 0.2, Rate: 100},
			want:       Fine,
		},
		{
			name:       "memory",
			oldSamples: 3,
			new:        Resources{Heap: 100},
			want:       Degraded,
			wantText:   "uses 100 MiB of heap, up from at most 10 MiB",
		},
		{
			name:       "goroutines",
			oldSamples: 3,
			new:        Resources{Goroutines: 300},
			want:       Degraded,
			wantText:   "runs 300 goroutines, up from at most 20",
		},
		{
			name:       "descriptors",
			oldSamples: 3,
			new:        Resources{Descriptors: 200},
			want:       Degraded,
			wantText:   "holds 200 file descriptors, up from at most 10",
		},
		{
			name:       "CPU",
			oldSamples: 3,
			new:        Resources{CPU: 1, Rate: 100},
			want:       Degraded,
			wantText:   "uses 1.00 CPU cores, up from at most 0.10",
		},
		{
			name:       "CPU with ten times the traffic",
			oldSamples: 3,
			new:        Resources{CPU: 1, Rate: 1000},
			want:       Fine,
		},
		{
			name:       "a previous binary that hardly ran",
			oldSamples: 2,
			new:        Resources{Heap: 100},
			want:       Fine,
		},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			var history History
			for range tc.oldSamples {
				history.AddResources(old)
			}
			judge := New(history.Baseline())

			for range limits.AlarmScore {
				judge.AddResources(tc.new)
			}
			got, _ := judge.Add(traffic.Sample{}, false)

			wantVerdict(t, got, tc.want)
			if got.Text != tc.wantText {
				t.Errorf("text = %q, want %q", got.Text, tc.wantText)
			}
		})
	}
}

func TestLeaderMayBeSlowerAndLarger(t *testing.T) {
	base := baselineOf(steady(routes{"a": good(20, 0)}), 120)
	base.Samples = limits.MinResourceSamples
	judge := New(base)
	judge.Leads = true

	slow := sampleOf(routes{"a": good(20, time.Second)})
	for second := range 120 {
		judge.AddResources(Resources{Heap: 1000})
		got, _ := judge.Add(slow, false)
		if got.Verdict != Fine {
			t.Fatalf("finding in second %d = %+v, want Fine", second, got)
		}
	}
}

func TestGarbageIsCollectedBeforeAnAlarm(t *testing.T) {
	var history History
	for range limits.MinResourceSamples {
		history.AddResources(Resources{Heap: 10})
	}
	judge := New(history.Baseline())

	var got []int
	for sample := 1; sample <= 2*limits.MaxScore; sample++ {
		collect := judge.AddResources(Resources{Heap: 200})
		if collect {
			got = append(got, sample)
		}
	}

	want := []int{1, limits.AlarmScore - 1}
	if !slices.Equal(got, want) {
		t.Errorf("collections after the samples %v, want %v", got, want)
	}
}

func TestWarmUpOfOneRoute(t *testing.T) {
	ok := good(5, 0)
	failing := traffic.Counts{Begun: 5, Failed: 5}
	firstSuccess := good(5, 0)
	firstSuccess.Missed = true

	// The previous binary needed 25 s to serve the route "cold". Until then, its requests counted as Other.
	unknown := steady(routes{"a": ok, traffic.Other: failing})
	learned := steady(routes{"a": ok, "cold": firstSuccess})
	warm := steady(routes{"a": ok, "cold": ok})
	base := baselineOf(from(25, unknown, from(26, learned, warm)), 120)

	cold := steady(routes{"a": ok, "cold": failing})
	tests := map[string]struct {
		base    Baseline
		traffic workload
		seconds int
		want    Verdict
	}{
		"within three times as long": {
			base:    base,
			traffic: cold,
			seconds: 75,
			want:    Doubt,
		},
		"after three times as long": {
			base:    base,
			traffic: cold,
			seconds: 76,
			want:    Failed,
		},
		"if it ends in time": {
			base:    base,
			traffic: from(70, cold, warm),
			seconds: 71,
			want:    Fine,
		},
		"if only that route has clients": {
			base:    base,
			traffic: steady(routes{"cold": failing}),
			seconds: 75,
			want:    Doubt,
		},
		"for another route": {
			base:    base,
			traffic: steady(routes{"a": failing, "cold": failing}),
			seconds: 15,
			want:    Failed,
		},
		"for a leader": {
			base:    base.WithoutStart(),
			traffic: cold,
			seconds: 15,
			want:    Failed,
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			got := lastFinding(New(tc.base), tc.traffic, tc.seconds)
			wantVerdict(t, got, tc.want)
		})
	}
}

func TestOnlyEvidenceEndsAnAlarm(t *testing.T) {
	bothWork := steady(routes{"a": good(5, 0), "b": good(5, 0)})
	oneRejects := steady(routes{"a": good(5, 0), "b": {Begun: 5, Rejected: 5}})
	oneIsUnused := steady(routes{"a": good(5, 0)})

	judge := New(baselineOf(bothWork, 120))
	lastFinding(judge, oneRejects, 20) // raises the alarm

	// The alarm outlasts a skipped second, and clients that give up.
	judge.Skip()
	wantVerdict(t, lastFinding(judge, oneIsUnused, 2*limits.StreakExpiry), Degraded)

	// One success leaves a doubt.
	wantVerdict(t, lastFinding(judge, bothWork, 1), Doubt)

	// A lasting recovery ends it.
	wantVerdict(t, lastFinding(judge, bothWork, 2*limits.MinStreakSeconds), Fine)
}

// A trial waits for the traffic that the previous binary had in its last two minutes.
func TestSilence(t *testing.T) {
	ok := steady(routes{"a": good(1, 0)})
	silence := steady(nil)
	rare := func(second int) traffic.Sample { return sampleOf(routes{fmt.Sprint(second % 30): good(1, 0)}) }

	tests := map[string]struct {
		old, new workload
		wantWait int // seconds
	}{
		"steady traffic": {
			old:      ok,
			new:      ok,
			wantWait: 1,
		},
		"no traffic before": {
			old:      silence,
			new:      silence,
			wantWait: 0,
		},
		"no traffic after": {
			old:      ok,
			new:      silence,
			wantWait: 60,
		},
		"only unknown paths": {
			old:      ok,
			new:      steady(routes{traffic.Other: good(1, 0)}),
			wantWait: 60,
		},
		"only a rare route": {
			old:      steady(routes{"a": good(10, 0), "probe": good(1, 0)}),
			new:      steady(routes{"probe": good(1, 0)}),
			wantWait: 60,
		},
		"many rare routes": {
			old:      rare,
			new:      rare,
			wantWait: 3,
		},
		"only rejections": {
			old:      ok,
			new:      steady(routes{"a": {Begun: 1, Rejected: 1}}),
			wantWait: 60,
		},
		"it returns late": {
			old:      ok,
			new:      from(30, silence, ok),
			wantWait: 36,
		},
		"it had a pause of 50 s": {
			old:      from(60, ok, from(110, silence, ok)),
			new:      silence,
			wantWait: 60,
		},
		"it returns after such a pause": {
			old:      from(60, ok, from(110, silence, ok)),
			new:      from(30, silence, ok),
			wantWait: 31,
		},
		"its pause has not ended": {
			old:      from(80, ok, silence),
			new:      silence,
			wantWait: 60,
		},
		"its clients have left": {
			old:      from(55, ok, silence),
			new:      silence,
			wantWait: 0,
		},
		"it had a few requests": {
			old:      from(113, silence, ok),
			new:      silence,
			wantWait: 14,
		},
		"it had only streams": {
			old:      from(1, ok, steady(routes{"a": {Open: 1}})),
			new:      silence,
			wantWait: 60,
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			judge := New(baselineOf(tc.old, 120))

			waited := 0
			for judge.AwaitsTraffic() > 0 {
				judge.Add(tc.new(waited), false)
				waited++
			}

			if waited != tc.wantWait {
				t.Errorf("waits for %d s, want %d s", waited, tc.wantWait)
			}
		})
	}
}

// Only a pattern of the router may appear in the text. Any other name may contain secrets.
func TestFindingNamesTheWorstRoute(t *testing.T) {
	const worst = "GET /invoices"
	faults := map[string]traffic.Counts{
		"failing":      {Begun: 10, Failed: 10},
		"half failing": {Begun: 10, Good: 5, Failed: 5, LogLatency: 5 * traffic.Log(0)},
		"slow":         good(10, 10*time.Second),
		"rejecting":    {Begun: 10, Rejected: 10},
		"empty":        {Begun: 10, Good: 10, Outline: &withoutBody, LogLatency: 10 * traffic.Log(0)},
	}

	path := inspected(good(10, 0), &withBody)
	pattern := path
	pattern.Pattern = true

	// judge returns the finding after one of three routes has changed from ok to broken.
	judge := func(ok, broken traffic.Counts) Finding {
		base := baselineOf(steady(routes{"GET /a": ok, worst: ok, "GET /z": ok}), 120)
		return lastFinding(New(base), steady(routes{"GET /a": ok, worst: broken, "GET /z": ok}), 60)
	}

	for name, broken := range faults {
		t.Run(name+" pattern", func(t *testing.T) {
			got := judge(pattern, broken)
			if !strings.Contains(got.Text, worst) || got.Route == worst {
				t.Errorf("finding = %+v, want %q only in Text", got, worst)
			}
		})
		t.Run(name+" path", func(t *testing.T) {
			got := judge(path, broken)
			if strings.Contains(got.Text, worst) || got.Route != worst {
				t.Errorf("finding = %+v, want %q only in Route", got, worst)
			}
		})
	}
}

// The next binary reads the baseline from the journal, so these keys must stay.
func TestBaselineFormat(t *testing.T) {
	const stored = `{"endpoints":{"GET /":{"seconds":1,"barren":2,"ended":3,"good":4,"failed":5,"log_latency":-6.5,` +
		`"log_squares":8,"slowest":7,"dry":8,"idle":9,"recent":1,"open":5,"streams":6,` +
		`"habits":"AAABAg==","warm_up":4,"pattern":true}},` +
		`"all":{"seconds":1},"tls":{"seconds":2},"port":{"seconds":3},"served":3,"silence":7,"warm_up":4,"led":true,` +
		`"revision":1,"peak":{"heap_mib":1,"goroutines":2,"descriptors":3,"cpu":4,"rate":5},"samples":6}`

	base, _ := Decode([]byte(stored))
	again, err := json.Marshal(base)
	if err != nil {
		t.Fatal(err)
	}

	if string(again) != stored {
		t.Errorf("encoded again:\n%s\nwant:\n%s", again, stored)
	}
}

// A baseline whose responses were counted by earlier rules opens, and nothing is judged by it.
func TestStoredBaselinesOfEarlierRevisions(t *testing.T) {
	const route = `{"seconds":50,"ended":500,"good":500,"log_latency":-2300,"slowest":7,"recent":500,"content":50}`
	const rest = `,"tls":{"seconds":50,"good":50},"port":{"seconds":80,"good":50,"slowest":30000000000},"peak":{}}`
	const byRoutes = `{"endpoints":{"GET /users":` + route + `,"POST /users":` + route + `},"all":` + route
	const byPrefixes = `{"routes":{"GET /users":` + route + `,"POST /users":` + route + `},"total":` + route

	tests := map[string]struct {
		stored       string
		wantOutdated bool
		want         Verdict
	}{
		"0.4.0":           {stored: byPrefixes + rest, wantOutdated: true, want: Fine},
		"0.5.0 and 0.6.0": {stored: byRoutes + rest, wantOutdated: true, want: Fine},
		"0.7.0":           {stored: byRoutes + `,"revision":1` + rest, wantOutdated: false, want: Failed},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			base, found := Decode([]byte(tc.stored))
			if !found || base.Outdated() != tc.wantOutdated || base.HasTraffic() == tc.wantOutdated {
				t.Fatalf("Decode() = %+v, %v, want outdated = %v", base, found, tc.wantOutdated)
			}

			failing := routes{"GET /users": good(5, 0), "POST /users": {Begun: 5, Failed: 5}}
			wantVerdict(t, lastFinding(New(base), steady(failing), 20), tc.want)
		})
	}
}

// A leader of library version 0.7.0 stores only the results of its log entries, and no revision.
func TestStoredBaselineOfALeader(t *testing.T) {
	base, _ := Decode([]byte(`{"all":{"seconds":0},"tls":{"seconds":0},"port":{"seconds":0},` +
		`"entries":{"seconds":50,"ended":500,"good":500},"led":true,"peak":{}}`))

	if base.Outdated() || !base.Led || !base.Entries.usable() {
		t.Errorf("Decode() = %+v, want the entries of a leader", base)
	}
}
