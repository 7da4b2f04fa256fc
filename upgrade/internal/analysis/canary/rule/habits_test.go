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
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// A reply writes the response of one second.
type reply func(w http.ResponseWriter, second int)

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

// metered returns the traffic that m measures for one request a second.
func metered(m *traffic.Meter, r reply) func(int) traffic.Sample {
	return func(second int) traffic.Sample {
		m.Serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { r(w, second) }),
			struct{ http.ResponseWriter }{httptest.NewRecorder()}, httptest.NewRequest("GET", "/books", nil))
		return m.Take()
	}
}

// judgeReplies is like firstAlarm, for a stored baseline and a new binary that sends r.
func judgeReplies(stored []byte, r reply) (Finding, int) {
	b, _ := Decode(stored)
	m := traffic.New()
	m.Watch(traffic.PreviousBinary, b.Watched())
	return firstAlarm(New(b), func(second int) traffic.Sample { return metered(m, r)(second).In(traffic.PreviousBinary) }, 40)
}

func TestHabits(t *testing.T) {
	const book = `{"id":1,"title":"a","tags":["b"]}`
	untagged := strings.Replace(book, `["b"]`, "null", 1)
	list := func(item string, n int) string {
		return `{"books":[` + strings.Repeat(item+",", n) + item + `],"total":1}`
	}
	prefixed := func(n int) reply { return asJSON(`{"cover":"` + strings.Repeat("x", n) + `",` + book[1:]) }
	usual := asJSON(book)
	page := "<html>books</html>"
	for name, c := range map[string]struct {
		old, new reply
		want     string
	}{
		"no body":                  {usual, asJSON(""), "sends only empty bodies on one route"},
		"that, compressed":         {usual, encoded("gzip", ""), "empty bodies"},
		"another type":             {typed("text/css", "a{}"), typed("text/plain", "a{}"), "another Content-Type"},
		"no declared type":         {usual, typed("", book), "another Content-Type"},
		"text in place of HTML":    {typed("", page), typed("", "no template"), "another Content-Type"},
		"an error with 200":        {usual, asJSON(`{"error":"no table"}`), "no longer sends 3 of 3 JSON keys"},
		"that, with no type":       {typed("", book), typed("", "no table"), "3 of 3"},
		"a lost envelope":          {asJSON(`{"data":` + list(book, 500) + `}`), asJSON(list(book, 500)), "5 of 5"},
		"a null field":             {usual, asJSON(untagged), "null or empty values for 1 JSON key"},
		"that, in a long list":     {asJSON(list(book, 5000)), asJSON(list(untagged, 5000)), "1 JSON key"},
		"that, with gzip":          {encoded("gzip", list(book, 500)), encoded("gzip", list(untagged, 500)), "1 JSON key"},
		"a few clients get Brotli": {usual, during(5, 7, encoded("br", ""), asJSON("{}")), "3 of 3"},
		"a list that is null":      {asJSON(list(book, 1)), asJSON(`{"books":null,"total":0}`), "1 JSON key"},
		"after a rare absence":     {during(90, 91, asJSON("{}"), usual), asJSON("{}"), "3 of 3"},

		"other values and order":     {usual, asJSON(`{ "tags": [false], "title": 0, "id": {"a": null} }`), ""},
		"a renamed key":              {usual, asJSON(strings.Replace(book, "tags", "labels", 1)), ""},
		"half of the keys remain":    {asJSON(`{"a":1,"b":1}`), asJSON(`{"a":1}`), ""},
		"a large addition":           {usual, prefixed(10 << 10), ""},
		"a huge addition":            {usual, prefixed(100 << 10), ""},
		"a body is added":            {typed("", ""), usual, ""},
		"JSON gets its type":         {typed("", book), usual, ""},
		"the type is detected":       {typed("text/html", page), typed("", page), ""},
		"CSV gets its type":          {typed("", "a,b"), typed("text/csv", "a,b"), ""},
		"text loses its type":        {typed("text/plain", book), typed("", book), ""},
		"a list gets an entry":       {typed("", "null"), typed("", "["+book+"]"), ""},
		"no type for no body":        {asJSON(""), typed("", ""), ""},
		"a synonym":                  {typed("application/x-javascript", "a"), typed("Text/JavaScript ; charset=utf-8", "a"), ""},
		"gzip is turned on":          {usual, encoded("gzip", book), ""},
		"gzip in several parts":      {usual, encoded("gzip", "", book[:3], book[3:]), ""},
		"Brotli, above a size":       {usual, during(0, 9, asJSON(untagged), encoded("br", book)), ""},
		"the value comes once":       {usual, during(29, 29, usual, asJSON(untagged)), ""},
		"it was lost before":         {during(90, 99, asJSON(untagged), usual), asJSON(untagged), ""},
		"it was there only recently": {during(60, 99, usual, asJSON(untagged)), asJSON(untagged), ""},
		"keys are IDs":               {asJSON(`{"job-1017":` + book + `}`), asJSON(`{"job-2044":` + book + `}`), ""},
	} {
		stored, _ := json.Marshal(baselineOf(metered(traffic.New(), c.old), 100))
		f, at := judgeReplies(stored, c.new)
		if c.want == "" && f.Verdict != Fine || c.want != "" && (f.Verdict != Degraded || at != 31 || !strings.Contains(f.Text, c.want)) {
			t.Errorf("%s: %+v in second %d, want %q", name, f, at, c.want)
		}
		if text := fmt.Sprint(string(stored), f); strings.Contains(text, "tags") {
			t.Errorf("%s: a key is in %s", name, text)
		}
	}
}

func TestEvidenceForALostHabit(t *testing.T) {
	filled := good(1, 0)
	hollow := good(1, 0)
	filled.Outline, hollow.Outline = &withBody, &withoutBody
	base := baselineOf(every(1, filled), limits.HabitPoints)
	unused := steady(routes{"busy": good(1, 0)})
	for name, c := range map[string]struct {
		base    Baseline
		traffic func(int) traffic.Sample
		seconds int
		want    Verdict
	}{
		"seven responses":           {base, every(10, hollow), 70, Doubt},
		"eight":                     {base, every(10, hollow), 71, Degraded},
		"one, and then no more":     {base, every(600, hollow), 31, Fine},
		"its clients have given up": {base, from(40, every(1, hollow), unused), 600, Degraded},
		"the body returns":          {base, from(40, every(1, hollow), every(600, filled)), 640, Fine},
		"too short a baseline":      {baselineOf(every(1, filled), limits.HabitPoints-1), every(1, hollow), 60, Fine},
		"content is not judged":     {base.WithoutHabits(), every(1, hollow), 60, Fine},
	} {
		if f := last(New(c.base), c.traffic, c.seconds); f.Verdict != c.want {
			t.Errorf("%s: %+v, want %d", name, f, c.want)
		}
	}
	j := New(base)
	for second := range 60 {
		j.Add(every(1, hollow)(second), true)
	}
	if _, at := firstAlarm(j, every(1, hollow), 60); at != limits.HabitLossSeconds {
		t.Errorf("the alarm is raised %d s after a declared warm-up", at)
	}
	j = New(base)
	last(j, every(1, hollow), 20)
	j.Skip()
	if _, at := firstAlarm(j, every(1, hollow), 60); at != limits.HabitLossSeconds+1 {
		t.Errorf("the alarm is raised %d s after the member was not ready", at)
	}
}

func TestLateKeyNeedsItsOwnEvidence(t *testing.T) {
	stored, _ := json.Marshal(baselineOf(metered(traffic.New(), asJSON(`{"a":1,"b":1}`)), 20))
	if f, _ := judgeReplies(stored, during(0, 35, asJSON(`{"a":1}`), asJSON(`{"a":1,"b":null}`))); f.Verdict != Doubt {
		t.Errorf("%+v", f)
	}
}

func TestBaselineOfF7a15277(t *testing.T) {
	const route = `{"seconds":50,"ended":50,"good":50,"log_latency":-230,"slowest":7,"recent":50,"content":48,"empty":2}`
	stored := []byte(`{"endpoints":{"GET /books":` + route + `},"all":` + route + `}`)
	if f, _ := judgeReplies(stored, asJSON("")); !strings.Contains(f.Text, "empty bodies") {
		t.Errorf("%+v", f)
	}
	b, _ := Decode(stored)
	stream := good(1, 0) // it has sent no message, and did not end as an empty response
	stream.Outline = &withoutBody
	if f := last(New(b), steady(routes{"GET /books": stream}), 60); f.Verdict != Fine {
		t.Errorf("%+v", f)
	}
	// That version counted an empty message as content.
	if f, _ := judgeReplies(stored, typed("application/grpc", "\x00\x00\x00\x00\x00")); f.Verdict != Fine {
		t.Errorf("%+v", f)
	}
}

func TestEncodeKeepsTheBusiestRoutes(t *testing.T) {
	const limit = 48 << 10
	outline := new(traffic.Outline)
	for trait := range traffic.Trait(1000) {
		outline.Traits = append(outline.Traits, trait)
	}
	for _, c := range []struct {
		routes                int
		name                  string
		habits, judged, names int // the least number of routes that keep each
	}{
		{40, "job %d", 40, 40, 40},
		{traffic.MaxRoutes, "job %d", 40, traffic.MaxRoutes, traffic.MaxRoutes},
		{traffic.MaxRoutes, strings.Repeat("<", 50) + "%d", 0, 20, traffic.MaxRoutes},
		{500, strings.Repeat("<", 135) + "%d", 0, 0, 0},
	} {
		all := routes{}
		for n := range c.routes {
			counts := good(int64(c.routes-n), 0)
			counts.Outline = outline
			all[fmt.Sprintf(c.name, n)] = counts
		}
		data := baselineOf(steady(all), limits.HabitPoints).Encode(limit)
		b, _ := Decode(data)
		if len(data) > limit || !b.HasTraffic() || len(b.Routes) < c.names {
			t.Errorf("%+v: %d bytes, %d routes", c, len(data), len(b.Routes))
		}
		for n := range c.judged {
			if p := b.Routes[fmt.Sprintf(c.name, n)]; !p.usable() || n < c.habits && len(p.Habits.list()) != maxTraits {
				t.Fatalf("%+v: route %d is %+v", c, n, p)
			}
		}
	}
}

func TestWaitingStreamsOfF7a15277(t *testing.T) {
	b, _ := Decode([]byte(`{"endpoints":{"watch":{"recent":50,"open":50},"unary":{"recent":50,"open":1},` +
		`"late":{"slowest":2000000000},"current":{"recent":50,"open":50,"log_squares":1}}}`))
	if got := strings.Join(b.Watched().MayExpire, " "); got != "late watch" {
		t.Errorf("%q", got)
	}
}
