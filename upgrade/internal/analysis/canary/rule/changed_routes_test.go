package rule

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// every returns traffic in which the route "minor" has c once in that many seconds, beside a busy and healthy route.
func every(seconds int, c traffic.Counts) workload {
	return func(second int) traffic.Sample {
		counts := routes{"busy": good(100, 0)}
		if second%seconds == 0 {
			counts["minor"] = c
		}
		return sampleOf(counts)
	}
}

// firstAlarm returns the first finding worse than Doubt within that many seconds, and its second. Without one, it
// returns the last finding and 0.
func firstAlarm(j *Judge, load workload, seconds int) (found Finding, at int) {
	for second := range seconds {
		found, _ = j.Add(load(second), false)
		if found.Verdict > Doubt {
			return found, second + 1
		}
	}
	return found, 0
}

// Each binary runs for five minutes.
func TestMinorRoutes(t *testing.T) {
	const ms = time.Millisecond
	ok := good(1, 20*ms)
	rejected := traffic.Counts{Begun: 1, Rejected: 1}
	flood := every(1, traffic.Counts{Begun: 500, Rejected: 500})

	alarming := map[string]struct {
		old, new workload
		wantAt   int // the second of the alarm
		wantText string
	}{
		"it rejects": {
			old:      every(10, ok),
			new:      every(10, rejected),
			wantAt:   61,
			wantText: "rejects all requests on one route",
		},
		"a flood is hardly quicker": {
			old:      every(10, ok),
			new:      flood,
			wantAt:   52,
			wantText: "rejects",
		},
		"it has worked since the restart": {
			old:      every(10, ok),
			new:      from(1, every(1, ok), flood),
			wantAt:   141,
			wantText: "rejects",
		},
		"it is slow": {
			old:      every(5, ok),
			new:      every(5, good(1, 130*ms)),
			wantAt:   40,
			wantText: "takes 130ms instead of 20ms",
		},
	}
	for name, tc := range alarming {
		t.Run(name, func(t *testing.T) {
			got, at := firstAlarm(New(baselineOf(tc.old, 300)), tc.new, 300)

			wantVerdict(t, got, Degraded)
			wantText(t, got, tc.wantText)
			if got.Route != "minor" {
				t.Errorf("route = %q, want minor", got.Route)
			}
			if at != tc.wantAt {
				t.Errorf("the alarm is raised in second %d, want %d", at, tc.wantAt)
			}
		})
	}

	harmless := map[string]struct{ old, new workload }{
		"a flood between the usual clients": {old: every(10, ok), new: from(45, flood, every(10, ok))},
		"slower by less than 100 ms":        {old: every(5, ok), new: every(5, good(1, 110*ms))},
		"slower by less than three times":   {old: every(5, good(1, 200*ms)), new: every(5, good(1, 590*ms))},
		"slower only at first": {
			old: every(5, ok),
			new: from(35, every(5, good(1, time.Second)), every(5, ok)),
		},
		"it was measured only twice": {old: every(150, ok), new: every(5, good(1, time.Second))},
	}
	for name, tc := range harmless {
		t.Run(name, func(t *testing.T) {
			got, at := firstAlarm(New(baselineOf(tc.old, 300)), tc.new, 300)
			if at != 0 {
				t.Errorf("finding in second %d = %+v, want no alarm", at, got)
			}
		})
	}
}

// The route is served in one second out of ten.
func TestPace(t *testing.T) {
	sparse := func(second int) traffic.Sample {
		if second%10 != 9 {
			return traffic.Sample{}
		}
		return sampleOf(routes{"a": good(30, 0)})
	}

	baselines := map[string]Baseline{
		"of a binary":        baselineOf(sparse, 2000),
		"of a leader":        baselineOf(sparse, 2000).WithoutStart(),
		"before a long lull": baselineOf(from(2000, sparse, steady(nil)), 5000),
	}
	for name, base := range baselines {
		if got := base.pace(base.Routes["a"]); got < 0.09 || got > 0.11 {
			t.Errorf("pace %s = %v, want 0.1", name, got)
		}
	}
}

// Most responses of such a route take more than three times its geometric mean.
func TestRouteThatIsEitherQuickOrSlow(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	hit := every(5, good(1, 0))
	miss := every(5, good(1, 2*time.Second))
	cache := func(second int) traffic.Sample {
		if random.IntN(3) == 0 {
			return hit(second)
		}
		return miss(second)
	}
	base, _ := Decode(toJSON(baselineOf(cache, 600)))

	if got, at := firstAlarm(New(base), cache, 600); at > 0 {
		t.Errorf("the same latencies: finding = %+v, want no alarm", got)
	}
	if got, at := firstAlarm(New(base), every(5, good(1, 30*time.Second)), 60); at == 0 {
		t.Errorf("a latency of 30 s: finding = %+v, want an alarm", got)
	}
}

func TestChangeDoesNotPreventARollback(t *testing.T) {
	// with adds the route "changed" to the traffic rest.
	with := func(changed traffic.Counts, rest workload) workload {
		return func(second int) traffic.Sample {
			sample := rest(second)
			sample.Routes["changed"] = changed
			return sample
		}
	}
	filled := inspected(good(1, 0), &withBody)
	failed := traffic.Counts{Begun: 1, Failed: 1}
	base := baselineOf(with(filled, every(15, good(1, 0))), 600)

	changes := map[string]traffic.Counts{
		"rejections":   {Begun: 1, Rejected: 1},
		"empty bodies": inspected(good(1, 0), &withoutBody),
		"latency":      good(1, time.Second),
	}
	for name, changed := range changes {
		t.Run(name+" beside a failing route", func(t *testing.T) {
			got, _ := firstAlarm(New(base), with(changed, every(15, failed)), 70)
			wantVerdict(t, got, Failed)
		})
		t.Run(name+" beside a single failure", func(t *testing.T) {
			got, _ := firstAlarm(New(base), with(changed, every(600, failed)), 70)
			wantVerdict(t, got, Degraded)
		})
	}
}

// Rejections are conclusive first. An operator who expects them must still learn of the other routes.
func TestAlarmListsOtherSuspectRoutes(t *testing.T) {
	path := inspected(good(1, 0), &withBody)
	pattern := path
	pattern.Pattern = true
	before := steady(routes{"GET /old": pattern, "GET /books": pattern, "GET /secret": path})

	rejected := traffic.Counts{Begun: 1, Rejected: 1}
	hollow := inspected(good(1, 0), &withoutBody)
	after := steady(routes{"GET /old": rejected, "GET /books": hollow, "GET /secret": hollow})

	got, _ := firstAlarm(New(baselineOf(before, 60)), after, 20)

	const want = "rejects all requests on one route (worst route: GET /old), " +
		"and may have changed on 2 more, including GET /books"
	if got.Text != want {
		t.Errorf("text = %q, want %q", got.Text, want)
	}
}
