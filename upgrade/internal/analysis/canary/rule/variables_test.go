package rule

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// A learner is a Meter and a History, connected as in a server whose router sets no pattern.
type learner struct {
	meter *traffic.Meter
	History
	*rand.Rand
}

func newLearner() *learner { return &learner{meter: traffic.New(), Rand: rand.New(rand.NewPCG(5, 7))} }

// get serves a request, and succeeds unless the path begins with /missing.
func (l *learner) get(format string, args ...any) {
	request := httptest.NewRequest("GET", fmt.Sprintf(format, args...), nil)
	l.meter.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/missing") {
			w.WriteHeader(http.StatusNotFound)
		}
	}), struct{ http.ResponseWriter }{httptest.NewRecorder()}, request)
}

func (l *learner) tick() {
	_, merged := l.Add(l.meter.Take(), true)
	l.meter.Merge(merged)
}

// word returns the nth name that a user may have chosen.
func word(n int) string { return fmt.Sprintf("w%c%c%c", 'a'+n/676%26, 'a'+n/26%26, 'a'+n%26) }

func (l *learner) name(of int) string { return word(l.IntN(of)) }

func (l *learner) usable() (names []string) {
	for name, p := range l.Baseline().Routes {
		if p.usable() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func TestPathVariables(t *testing.T) {
	var api []string
	for n := range 20 {
		api = append(api, "GET /api/"+word(n))
	}
	for name, c := range map[string]struct {
		rate    int
		request func(l *learner, n int)
		want    []string
	}{
		"a name first":  {8, func(l *learner, _ int) { l.get("/%s/json", l.name(256)) }, []string{"GET /*/json"}},
		"at a low rate": {1, func(l *learner, _ int) { l.get("/%s/json", l.name(5000)) }, []string{"GET /*/json"}},
		"in a burst":    {1000, func(l *learner, _ int) { l.get("/%s/json", l.name(5000)) }, []string{"GET /*/json"}},
		"beside a fixed name": {10, func(l *learner, n int) {
			l.get([]string{"/%s/json", "/%s/sse", "/v1/account?%s"}[n%3], l.name(256))
		}, []string{"GET /*/json", "GET /*/sse", "GET /v1/account"}},
		"two names, and what follows": {20, func(l *learner, n int) {
			l.get("/repos/%s/%s/%s", l.name(500), l.name(500), []string{"issues", "issues/7/comments"}[n%2])
		}, []string{"GET /repos/*/*/issues", "GET /repos/*/*/issues/:id/comments"}},
		"a page that loads 20 endpoints": {20, func(l *learner, n int) { l.get("/api/%s", word(n%20)) }, api},
		"a scanner": {50, func(l *learner, n int) {
			l.get([]string{"/?%s", "/missing%s"}[n%2], l.name(5000))
		}, []string{"GET /"}},
	} {
		l := newLearner()
		for n := range 20 * c.rate {
			if c.request(l, n); (n+1)%c.rate == 0 {
				l.tick()
			}
		}
		if diff := cmp.Diff(c.want, l.usable()); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}

func TestMergedRouteKeepsItsEvidence(t *testing.T) {
	l := newLearner()
	for n := range newValues {
		l.get("/users/%s", word(n))
		l.tick()
	}
	if p := l.Baseline().Routes["GET /users/*"]; !p.established() || p.Good != newValues {
		t.Errorf("%+v", l.Baseline().Routes)
	}
}

// Whatever paths succeed, the History stays bounded, and has the routes of its Meter.
func TestRandomPathsStayBounded(t *testing.T) {
	l := newLearner()
	for range 60 {
		for range l.IntN(100) {
			path := ""
			for range 1 + l.IntN(10) {
				path += "/" + l.name(1+l.IntN(12))
			}
			l.get("%s", path)
		}
		s := l.meter.Take()
		known := slices.Collect(maps.Keys(l.Baseline().Routes))
		_, merged := l.Add(s, true)
		l.meter.Merge(merged)
		for from, to := range merged {
			_, stays := l.b.Routes[from]
			if _, exists := l.b.Routes[to]; stays || !exists && to != traffic.Other {
				t.Fatalf("%q became %q in %q", from, to, known)
			}
		}
		if n := len(l.b.Routes); n > traffic.MaxRoutes+1 {
			t.Fatalf("%d routes", n)
		}
	}
}

func TestIdleRouteStaysUntilItsPlaceIsNeeded(t *testing.T) {
	l := newLearner()
	l.meter.Request("register")(nil)
	l.Add(l.meter.Take(), false) // clients return before the first check of readiness
	for range 2 * limits.MaxIdleSeconds {
		l.tick()
	}
	if got := l.usable(); !slices.Equal(got, []string{"register"}) || l.Baseline().HasTraffic() {
		t.Fatalf("%q", got)
	}
	for range 3 {
		for n := range traffic.MaxRoutes {
			l.meter.Request(word(n))(nil)
		}
		l.tick()
	}
	if got := l.usable(); slices.Contains(got, "register") || !slices.Contains(got, word(traffic.MaxRoutes-1)) {
		t.Errorf("%q", got)
	}
}

func TestMethodsAreNoVariables(t *testing.T) {
	for _, format := range []string{"/shop.v1.Orders/%s", "/twirp/shop.S%s/Get"} {
		l := newLearner()
		for n := range 2 * maxValues {
			l.get(format, word(n))
			l.tick()
		}
		if got := l.usable(); len(got) != 2*maxValues {
			t.Errorf("%q", got)
		}
	}
}
