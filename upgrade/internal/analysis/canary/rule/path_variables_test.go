package rule

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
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

func newLearner() *learner {
	return &learner{meter: traffic.New(), Rand: rand.New(rand.NewPCG(5, 7))}
}

// get serves a request, and succeeds unless the path begins with /missing.
func (l *learner) get(format string, args ...any) {
	serveGet(l.meter, fmt.Sprintf(format, args...), func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/missing") {
			w.WriteHeader(http.StatusNotFound)
		}
	})
}

// tick ends a second, and returns the routes that were merged or removed in it.
func (l *learner) tick() (merged map[string]string) {
	_, merged = l.Add(l.meter.Take(), true)
	l.meter.Merge(merged)
	return merged
}

// word returns the nth name that a user may have chosen.
func word(n int) string { return fmt.Sprintf("w%c%c%c", 'a'+n/676%26, 'a'+n/26%26, 'a'+n%26) }

// name draws one of so many names.
func (l *learner) name(of int) string { return word(l.IntN(of)) }

// usable returns the sorted names of the routes by which the next binary would be judged.
func (l *learner) usable() (names []string) {
	for name, p := range l.Baseline().Routes {
		if p.usable() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Each case sends requests for 20 s.
func TestPathVariables(t *testing.T) {
	var endpoints []string
	for n := range 20 {
		endpoints = append(endpoints, "GET /api/"+word(n))
	}

	tests := map[string]struct {
		rate       int                     // requests per second
		request    func(l *learner, n int) // sends the nth request
		wantRoutes []string
	}{
		"a name first": {
			rate:       8,
			request:    func(l *learner, _ int) { l.get("/%s/json", l.name(256)) },
			wantRoutes: []string{"GET /*/json"},
		},
		"at a low rate": {
			rate:       1,
			request:    func(l *learner, _ int) { l.get("/%s/json", l.name(5000)) },
			wantRoutes: []string{"GET /*/json"},
		},
		"in a burst": {
			rate:       1000,
			request:    func(l *learner, _ int) { l.get("/%s/json", l.name(5000)) },
			wantRoutes: []string{"GET /*/json"},
		},
		"beside a fixed name": {
			rate: 10,
			request: func(l *learner, n int) {
				formats := []string{"/%s/json", "/%s/sse", "/v1/account?%s"}
				l.get(formats[n%3], l.name(256))
			},
			wantRoutes: []string{"GET /*/json", "GET /*/sse", "GET /v1/account"},
		},
		"two names, and what follows": {
			rate: 20,
			request: func(l *learner, n int) {
				suffixes := []string{"issues", "issues/7/comments"}
				l.get("/repos/%s/%s/%s", l.name(500), l.name(500), suffixes[n%2])
			},
			wantRoutes: []string{"GET /repos/*/*/issues", "GET /repos/*/*/issues/:id/comments"},
		},
		"a page that loads 20 endpoints": {
			rate:       20,
			request:    func(l *learner, n int) { l.get("/api/%s", word(n%20)) },
			wantRoutes: endpoints,
		},
		"a scanner": {
			rate: 50,
			request: func(l *learner, n int) {
				formats := []string{"/?%s", "/missing%s"}
				l.get(formats[n%2], l.name(5000))
			},
			wantRoutes: []string{"GET /"},
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			l := newLearner()

			for second := range 20 {
				for i := range tc.rate {
					tc.request(l, second*tc.rate+i)
				}
				l.tick()
			}

			if diff := cmp.Diff(tc.wantRoutes, l.usable()); diff != "" {
				t.Errorf("routes (-want +got):\n%s", diff)
			}
		})
	}
}

func TestMergedRouteKeepsItsEvidence(t *testing.T) {
	l := newLearner()

	for n := range newValues {
		l.get("/users/%s", word(n))
		l.tick()
	}

	got := l.Baseline().Routes
	merged := got["GET /users/*"]
	if !merged.established() || merged.Good != newValues {
		t.Errorf("routes = %+v, want GET /users/* to be established, with %d successes", got, newValues)
	}
}

// randomPath draws a path of up to ten segments, many of which recur.
func (l *learner) randomPath() string {
	path := ""
	for range 1 + l.IntN(10) {
		path += "/" + l.name(1+l.IntN(12))
	}
	return path
}

// Whatever paths succeed, the History stays bounded, and has the routes of its Meter.
func TestRandomPathsStayBounded(t *testing.T) {
	l := newLearner()
	for range 60 {
		for range l.IntN(100) {
			l.get("%s", l.randomPath())
		}
		before := slices.Collect(maps.Keys(l.Baseline().Routes))

		merged := l.tick()

		for oldName, newName := range merged {
			if _, stays := l.b.Routes[oldName]; stays {
				t.Fatalf("%q became %q, and is still a route; routes before: %q", oldName, newName, before)
			}
			if _, exists := l.b.Routes[newName]; !exists && newName != traffic.Other {
				t.Fatalf("%q became %q, which is no route; routes before: %q", oldName, newName, before)
			}
		}
		if got := len(l.b.Routes); got > traffic.MaxRoutes+1 {
			t.Fatalf("%d routes, want at most %d", got, traffic.MaxRoutes+1)
		}
	}
}

func TestIdleRouteStaysUntilItsPlaceIsNeeded(t *testing.T) {
	l := newLearner()
	l.meter.Request("register")(nil)
	l.Add(l.meter.Take(), false) // clients return before the first check of readiness

	// The route outlasts a long silence, although that is no longer a baseline with traffic.
	for range 2 * limits.MaxIdleSeconds {
		l.tick()
	}
	if got := l.usable(); !slices.Equal(got, []string{"register"}) {
		t.Fatalf("routes after a silence = %q, want only register", got)
	}
	if l.Baseline().HasTraffic() {
		t.Fatal("HasTraffic() = true after a silence, want false")
	}

	// Other routes fill the table, and evict it.
	for range 3 {
		for n := range traffic.MaxRoutes {
			l.meter.Request(word(n))(nil)
		}
		l.tick()
	}
	got := l.usable()
	newest := word(traffic.MaxRoutes - 1)
	if slices.Contains(got, "register") || !slices.Contains(got, newest) {
		t.Errorf("routes of a full table = %q, want %s in place of register", got, newest)
	}
}

func TestMethodsAreNoVariables(t *testing.T) {
	const paths = 2 * maxValues
	formats := map[string]string{
		"many methods":  "/shop.v1.Orders/%s",
		"many services": "/twirp/shop.S%s/Get",
	}
	for name, format := range formats {
		t.Run(name, func(t *testing.T) {
			l := newLearner()

			for n := range paths {
				l.get(format, word(n))
				l.tick()
			}

			if got := l.usable(); len(got) != paths {
				t.Errorf("%d routes, want %d: %q", len(got), paths, got)
			}
		})
	}
}
