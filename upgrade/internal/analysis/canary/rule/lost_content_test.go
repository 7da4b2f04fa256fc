package rule

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// A reply writes the response of one second.
type reply func(w http.ResponseWriter, second int)

// typed returns a reply with that body. It declares no type if mediaType is "".
func typed(mediaType, body string) reply {
	return func(w http.ResponseWriter, _ int) {
		if mediaType != "" {
			w.Header().Set("Content-Type", mediaType)
		}
		io.WriteString(w, body)
	}
}

func asJSON(body string) reply { return typed("application/json", body) }

// encoded returns a JSON reply with a content coding. With gzip, each part is compressed separately.
func encoded(coding string, parts ...string) reply {
	return func(w http.ResponseWriter, _ int) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Content-Encoding", coding)
		if coding != "gzip" {
			io.WriteString(w, "\x1b\x02")
			return
		}
		for _, part := range parts {
			z := gzip.NewWriter(w)
			io.WriteString(z, part)
			z.Close()
		}
	}
}

// during returns a reply that is inside from the second first to the second last, and otherwise outside.
func during(first, last int, inside, outside reply) reply {
	return func(w http.ResponseWriter, second int) {
		if first <= second && second <= last {
			inside(w, second)
		} else {
			outside(w, second)
		}
	}
}

// serveGet lets m measure one request for path.
func serveGet(m *traffic.Meter, path string, handler http.HandlerFunc) {
	w := struct{ http.ResponseWriter }{httptest.NewRecorder()}
	m.Serve(handler, w, httptest.NewRequest("GET", path, nil))
}

// metered returns the traffic that m measures for one request a second.
func metered(m *traffic.Meter, r reply) workload {
	return func(second int) traffic.Sample {
		serveGet(m, "/books", func(w http.ResponseWriter, _ *http.Request) { r(w, second) })
		return m.Take()
	}
}

// baselineOfReplies returns the baseline of a binary that has sent r for that many seconds.
func baselineOfReplies(r reply, seconds int) Baseline {
	return baselineOf(metered(traffic.New(), r), seconds)
}

// toJSON returns b as the journal stores it.
func toJSON(b Baseline) []byte {
	stored, _ := json.Marshal(b)
	return stored
}

// judgeReplies is like firstAlarm, for a stored baseline and a new binary that sends r for 40 s.
func judgeReplies(stored []byte, r reply) (found Finding, at int) {
	base, _ := Decode(stored)
	meter := traffic.New()
	meter.Watch(traffic.PreviousBinary, base.Watched())

	replies := metered(meter, r)
	byOldRoutes := func(second int) traffic.Sample { return replies(second).In(traffic.PreviousBinary) }
	return firstAlarm(New(base), byOldRoutes, 40)
}

// The bodies for the tests of habits.
const (
	book         = `{"id":1,"title":"a","tags":["b"]}`
	untaggedBook = `{"id":1,"title":"a","tags":null}`
	page         = "<html>books</html>"
)

// list returns a JSON object with a list of n+1 items.
func list(item string, n int) string {
	return `{"books":[` + strings.Repeat(item+",", n) + item + `],"total":1}`
}

// wantNoKeyName fails the test if the name of a book's JSON key is in the stored baseline or in the finding.
func wantNoKeyName(t *testing.T, stored []byte, found Finding) {
	t.Helper()
	if text := fmt.Sprint(string(stored), found); strings.Contains(text, "tags") {
		t.Errorf("the key tags is in %s, want only its hash", text)
	}
}

func TestHabits(t *testing.T) {
	tiertest.Slow(t)
	usual := asJSON(book)

	// A lost habit raises the alarm after 30 s.
	losses := map[string]struct {
		old, new reply
		wantText string
	}{
		"no body": {
			old:      usual,
			new:      asJSON(""),
			wantText: "sends only empty bodies on one route",
		},
		"no body, compressed": {
			old:      usual,
			new:      encoded("gzip", ""),
			wantText: "empty bodies",
		},
		"another type": {
			old:      typed("text/css", "a{}"),
			new:      typed("text/plain", "a{}"),
			wantText: "another Content-Type",
		},
		"no declared type": {
			old:      usual,
			new:      typed("", book),
			wantText: "another Content-Type",
		},
		"text in place of HTML": {
			old:      typed("", page),
			new:      typed("", "no template"),
			wantText: "another Content-Type",
		},
		"an error with 200": {
			old:      usual,
			new:      asJSON(`{"error":"no table"}`),
			wantText: "no longer sends 3 of 3 JSON keys",
		},
		"an error with 200 and no type": {
			old:      typed("", book),
			new:      typed("", "no table"),
			wantText: "3 of 3",
		},
		"a lost envelope": {
			old:      asJSON(`{"data":` + list(book, 500) + `}`),
			new:      asJSON(list(book, 500)),
			wantText: "5 of 5",
		},
		"a null field": {
			old:      usual,
			new:      asJSON(untaggedBook),
			wantText: "null or empty values for 1 JSON key",
		},
		"a null field in a long list": {
			old:      asJSON(list(book, 5000)),
			new:      asJSON(list(untaggedBook, 5000)),
			wantText: "1 JSON key",
		},
		"a null field in a long list, with gzip": {
			old:      encoded("gzip", list(book, 500)),
			new:      encoded("gzip", list(untaggedBook, 500)),
			wantText: "1 JSON key",
		},
		"a few clients get Brotli": {
			old:      usual,
			new:      during(5, 7, encoded("br", ""), asJSON("{}")),
			wantText: "3 of 3",
		},
		"a list that is null": {
			old:      asJSON(list(book, 1)),
			new:      asJSON(`{"books":null,"total":0}`),
			wantText: "1 JSON key",
		},
		"after a rare absence": {
			old:      during(90, 91, asJSON("{}"), usual),
			new:      asJSON("{}"),
			wantText: "3 of 3",
		},
	}
	for name, tc := range losses {
		t.Run(name, func(t *testing.T) {
			stored := toJSON(baselineOfReplies(tc.old, 100))

			got, at := judgeReplies(stored, tc.new)

			wantVerdict(t, got, Degraded)
			wantText(t, got, tc.wantText)
			wantNoKeyName(t, stored, got)
			if at != 31 {
				t.Errorf("the alarm is raised in second %d, want 31", at)
			}
		})
	}

	// Additions, and other harmless changes, leave not even a doubt.
	withCover := func(size int) reply { return asJSON(`{"cover":"` + strings.Repeat("x", size) + `",` + book[1:]) }
	harmless := map[string]struct{ old, new reply }{
		"other values and order": {
			old: usual,
			new: asJSON(`{ "tags": [false], "title": 0, "id": {"a": null} }`),
		},
		"a renamed key":           {old: usual, new: asJSON(strings.Replace(book, "tags", "labels", 1))},
		"half of the keys remain": {old: asJSON(`{"a":1,"b":1}`), new: asJSON(`{"a":1}`)},
		"a large addition":        {old: usual, new: withCover(10 << 10)},
		"a huge addition":         {old: usual, new: withCover(100 << 10)},
		"a body is added":         {old: typed("", ""), new: usual},
		"JSON gets its type":      {old: typed("", book), new: usual},
		"the type is detected":    {old: typed("text/html", page), new: typed("", page)},
		"CSV gets its type":       {old: typed("", "a,b"), new: typed("text/csv", "a,b")},
		"text loses its type":     {old: typed("text/plain", book), new: typed("", book)},
		"a list gets an entry":    {old: typed("", "null"), new: typed("", "["+book+"]")},
		"no type for no body":     {old: asJSON(""), new: typed("", "")},
		"a synonym": {
			old: typed("application/x-javascript", "a"),
			new: typed("Text/JavaScript ; charset=utf-8", "a"),
		},
		"gzip is turned on":     {old: usual, new: encoded("gzip", book)},
		"gzip in several parts": {old: usual, new: encoded("gzip", "", book[:3], book[3:])},
		"Brotli, above a size": {
			old: usual,
			new: during(0, 9, asJSON(untaggedBook), encoded("br", book)),
		},
		"the value comes once": {old: usual, new: during(29, 29, usual, asJSON(untaggedBook))},
		"it was lost before": {
			old: during(90, 99, asJSON(untaggedBook), usual),
			new: asJSON(untaggedBook),
		},
		"it was there only recently": {
			old: during(60, 99, usual, asJSON(untaggedBook)),
			new: asJSON(untaggedBook),
		},
		"keys are IDs": {
			old: asJSON(`{"job-1017":` + book + `}`),
			new: asJSON(`{"job-2044":` + book + `}`),
		},
	}
	for name, tc := range harmless {
		t.Run(name, func(t *testing.T) {
			stored := toJSON(baselineOfReplies(tc.old, 100))

			got, _ := judgeReplies(stored, tc.new)

			wantVerdict(t, got, Fine)
			wantNoKeyName(t, stored, got)
		})
	}
}

func TestEvidenceForALostHabit(t *testing.T) {
	filled := inspected(good(1, 0), &withBody)
	hollow := inspected(good(1, 0), &withoutBody)
	unused := steady(routes{"busy": good(1, 0)})
	base := baselineOf(every(1, filled), limits.HabitPoints)

	tests := map[string]struct {
		base    Baseline
		traffic workload
		seconds int
		want    Verdict
	}{
		"seven responses": {
			base:    base,
			traffic: every(10, hollow),
			seconds: 70,
			want:    Doubt,
		},
		"eight responses": {
			base:    base,
			traffic: every(10, hollow),
			seconds: 71,
			want:    Degraded,
		},
		"one, and then no more": {
			base:    base,
			traffic: every(600, hollow),
			seconds: 31,
			want:    Fine,
		},
		"its clients have given up": {
			base:    base,
			traffic: from(40, every(1, hollow), unused),
			seconds: 600,
			want:    Degraded,
		},
		"the body returns": {
			base:    base,
			traffic: from(40, every(1, hollow), every(600, filled)),
			seconds: 640,
			want:    Fine,
		},
		"too short a baseline": {
			base:    baselineOf(every(1, filled), limits.HabitPoints-1),
			traffic: every(1, hollow),
			seconds: 60,
			want:    Fine,
		},
		"content is not judged": {
			base:    base.WithoutHabits(),
			traffic: every(1, hollow),
			seconds: 60,
			want:    Fine,
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			got := lastFinding(New(tc.base), tc.traffic, tc.seconds)
			wantVerdict(t, got, tc.want)
		})
	}

	t.Run("a declared warm-up does not count", func(t *testing.T) {
		const starting = true
		judge := New(base)
		for second := range 60 {
			judge.Add(every(1, hollow)(second), starting)
		}

		_, at := firstAlarm(judge, every(1, hollow), 60)

		if at != limits.HabitLossSeconds {
			t.Errorf("the alarm is raised after %d s, want %d s", at, limits.HabitLossSeconds)
		}
	})

	t.Run("it begins anew after the member was not ready", func(t *testing.T) {
		judge := New(base)
		lastFinding(judge, every(1, hollow), 20)
		judge.Skip()

		_, at := firstAlarm(judge, every(1, hollow), 60)

		if want := limits.HabitLossSeconds + 1; at != want {
			t.Errorf("the alarm is raised after %d s, want %d s", at, want)
		}
	})
}

func TestLateKeyNeedsItsOwnEvidence(t *testing.T) {
	stored := toJSON(baselineOfReplies(asJSON(`{"a":1,"b":1}`), 20))
	absentThenNull := during(0, 35, asJSON(`{"a":1}`), asJSON(`{"a":1,"b":null}`))

	got, _ := judgeReplies(stored, absentThenNull)

	wantVerdict(t, got, Doubt)
}

func TestEncodeKeepsTheBusiestRoutes(t *testing.T) {
	const limit = 48 << 10
	manyTraits := new(traffic.Outline)
	for trait := range traffic.Trait(1000) {
		manyTraits.Traits = append(manyTraits.Traits, trait)
	}

	tests := map[string]struct {
		routes     int
		nameFormat string

		// The least number of routes that keep each.
		wantHabits, wantProfiles, wantNames int
	}{
		"everything fits": {
			routes:       40,
			nameFormat:   "job %d",
			wantHabits:   40,
			wantProfiles: 40,
			wantNames:    40,
		},
		"habits are omitted": {
			routes:       traffic.MaxRoutes,
			nameFormat:   "job %d",
			wantHabits:   40,
			wantProfiles: traffic.MaxRoutes,
			wantNames:    traffic.MaxRoutes,
		},
		"profiles are omitted": {
			routes:       traffic.MaxRoutes,
			nameFormat:   strings.Repeat("<", 50) + "%d",
			wantHabits:   0,
			wantProfiles: 20,
			wantNames:    traffic.MaxRoutes,
		},
		"names are omitted": {
			routes:     500,
			nameFormat: strings.Repeat("<", 135) + "%d",
			wantHabits: 0,
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			// Route 0 is the busiest.
			routeName := func(n int) string { return fmt.Sprintf(tc.nameFormat, n) }
			all := routes{}
			for n := range tc.routes {
				all[routeName(n)] = inspected(good(int64(tc.routes-n), 0), manyTraits)
			}

			data := baselineOf(steady(all), limits.HabitPoints).Encode(limit)

			if len(data) > limit {
				t.Errorf("%d bytes, want at most %d", len(data), limit)
			}
			decoded, _ := Decode(data)
			if !decoded.HasTraffic() {
				t.Error("HasTraffic() = false, want true")
			}
			if got := len(decoded.Routes); got < tc.wantNames {
				t.Errorf("%d names, want at least %d", got, tc.wantNames)
			}
			for n := range tc.wantProfiles {
				if profile := decoded.Routes[routeName(n)]; !profile.usable() {
					t.Fatalf("route %d = %+v, want a usable profile", n, profile)
				}
			}
			for n := range tc.wantHabits {
				if got := len(decoded.Routes[routeName(n)].Habits.list()); got != maxTraits {
					t.Fatalf("route %d has %d habits, want %d", n, got, maxTraits)
				}
			}
		})
	}
}
