package rule

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// every returns traffic in which the route "minor" has c once in that many seconds, beside a busy and healthy route.
func every(seconds int, c traffic.Counts) func(int) traffic.Sample {
	return func(second int) traffic.Sample {
		r := routes{"busy": good(100, 0)}
		if second%seconds == 0 {
			r["minor"] = c
		}
		return steady(r)(second)
	}
}

// firstAlarm returns the first finding worse than Doubt within that many seconds, and its second. Without one, it
// returns the last finding and 0.
func firstAlarm(j *Judge, traffic func(int) traffic.Sample, seconds int) (f Finding, at int) {
	for second := range seconds {
		if f, _ = j.Add(traffic(second), false); f.Verdict > Doubt {
			return f, second + 1
		}
	}
	return f, 0
}

func TestMinorRoutes(t *testing.T) {
	ms := time.Millisecond
	ok := good(1, 20*ms)
	rejected := traffic.Counts{Begun: 1, Rejected: 1}
	flood := every(1, traffic.Counts{Begun: 500, Rejected: 500})
	for name, c := range map[string]struct {
		old, new func(int) traffic.Sample
		at       int
		text     string
	}{
		"it rejects":                        {every(10, ok), every(10, rejected), 61, "rejects all requests on one route"},
		"a flood is hardly quicker":         {every(10, ok), flood, 52, "rejects"},
		"it has worked since the restart":   {every(10, ok), from(1, every(1, ok), flood), 141, "rejects"},
		"a flood between the usual clients": {every(10, ok), from(45, flood, every(10, ok)), 0, ""},
		"it is slow":                        {every(5, ok), every(5, good(1, 130*ms)), 40, "takes 130ms instead of 20ms"},
		"by less than 100 ms":               {every(5, ok), every(5, good(1, 110*ms)), 0, ""},
		"by less than three times":          {every(5, good(1, 200*ms)), every(5, good(1, 590*ms)), 0, ""},
		"only at first":                     {every(5, ok), from(35, every(5, good(1, time.Second)), every(5, ok)), 0, ""},
		"it was measured only twice":        {every(150, ok), every(5, good(1, time.Second)), 0, ""},
	} {
		f, at := firstAlarm(New(baselineOf(c.old, 300)), c.new, 300)
		if at != c.at || !strings.Contains(f.Text, c.text) || at > 0 && (f.Verdict != Degraded || f.Route != "minor") {
			t.Errorf("%s: %+v in second %d, want %q in second %d", name, f, at, c.text, c.at)
		}
	}
}

func TestPace(t *testing.T) {
	sparse := func(second int) traffic.Sample {
		if second%10 != 9 {
			return traffic.Sample{}
		}
		return steady(routes{"a": good(30, 0)})(second)
	}
	for name, b := range map[string]Baseline{
		"of a binary":        baselineOf(sparse, 2000),
		"of a leader":        baselineOf(sparse, 2000).WithoutStart(),
		"before a long lull": baselineOf(from(2000, sparse, steady(nil)), 5000),
	} {
		if pace := b.pace(b.Routes["a"]); pace < 0.09 || pace > 0.11 {
			t.Errorf("%s: %v, want 0.1", name, pace)
		}
	}
}

// Most responses of such a route take more than three times its geometric mean.
func TestRouteThatIsEitherQuickOrSlow(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	cache := func(second int) traffic.Sample {
		if random.IntN(3) == 0 {
			return every(5, good(1, 0))(second)
		}
		return every(5, good(1, 2*time.Second))(second)
	}
	stored, _ := json.Marshal(baselineOf(cache, 600))
	for _, text := range []string{string(stored), strings.ReplaceAll(string(stored), "log_squares", "unknown")} {
		b, _ := Decode([]byte(text))
		if f, at := firstAlarm(New(b), cache, 600); at > 0 {
			t.Errorf("%+v", f)
		}
		if _, at := firstAlarm(New(b), every(5, good(1, 30*time.Second)), 60); at == 0 {
			t.Error("no alarm for 30 s")
		}
	}
}

func TestChangeDoesNotPreventARollback(t *testing.T) {
	with := func(changed traffic.Counts, rest func(int) traffic.Sample) func(int) traffic.Sample {
		return func(second int) traffic.Sample {
			s := rest(second)
			s.Routes["changed"] = changed
			return s
		}
	}
	filled := good(1, 0)
	hollow := good(1, 0)
	failed := traffic.Counts{Begun: 1, Failed: 1}
	filled.Outline, hollow.Outline = &withBody, &withoutBody
	base := baselineOf(with(filled, every(15, good(1, 0))), 600)
	for _, changed := range []traffic.Counts{{Begun: 1, Rejected: 1}, hollow, good(1, time.Second)} {
		if f, _ := firstAlarm(New(base), with(changed, every(15, failed)), 70); f.Verdict != Failed {
			t.Errorf("%+v beside a failing route: %+v", changed, f)
		}
		if f, _ := firstAlarm(New(base), with(changed, every(600, failed)), 70); f.Verdict != Degraded {
			t.Errorf("%+v beside a single failure: %+v", changed, f)
		}
	}
}

// Rejections are conclusive first. An operator who expects them must still learn of the other routes.
func TestAlarmListsOtherSuspectRoutes(t *testing.T) {
	learned := good(1, 0)
	hollow := good(1, 0)
	learned.Outline, hollow.Outline = &withBody, &withoutBody
	named := learned
	named.Pattern = true
	j := New(baselineOf(steady(routes{"GET /old": named, "GET /books": named, "GET /secret": learned}), 60))
	f, _ := firstAlarm(j, steady(routes{"GET /old": {Begun: 1, Rejected: 1}, "GET /books": hollow, "GET /secret": hollow}), 20)
	if f.Text != "rejects all requests on one route (worst route: GET /old), and may have changed on 2 more, including GET /books" {
		t.Errorf("%+v", f)
	}
}
