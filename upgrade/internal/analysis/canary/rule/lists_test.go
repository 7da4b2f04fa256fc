package rule

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

func TestEmptyLists(t *testing.T) {
	const jobs = `[{"id":1,"name":"digest","owner":"mail","tags":["daily"]}]`
	const queue = `{"queue":"mail","jobs":` + jobs + `}`
	const untagged = `[{"id":1,"name":"digest","owner":"mail","tags":[]}]`
	emptied := asJSON(`{"queue":"mail","jobs":[]}`)

	for name, c := range map[string]struct {
		old  string
		new  reply
		want Verdict
	}{
		"a list of strings":         {`{"queue":"mail","jobs":["digest"]}`, emptied, Fine},
		"a list of objects":         {queue, emptied, Fine},
		"in an envelope":            {`{"data":` + queue + `}`, asJSON(`{"data":{"queue":"mail","jobs":[ ]}}`), Fine},
		"the whole body":            {jobs, asJSON("[]\n"), Fine},
		"beside one that was empty": {`{"a":[],"b":[1]}`, asJSON(`{"a":[],"b":[]}`), Fine},

		"two lists":                  {`{"a":[1],"b":[1]}`, asJSON(`{"a":[],"b":[]}`), Degraded},
		"a list in each entry":       {jobs, asJSON(untagged), Degraded},
		"a list and a string":        {queue, asJSON(`{"queue":"","jobs":[]}`), Degraded},
		"null beside an empty list":  {`{"a":[],"b":[1]}`, asJSON(`{"a":[],"b":null}`), Degraded},
		"a list and the media type":  {queue, typed("text/plain", `{"queue":"mail","jobs":[]}`), Degraded},
		"a list that is mostly null": {queue, during(3, 5, emptied, asJSON(`{"queue":"mail","jobs":null}`)), Degraded},
		"mostly an error":            {jobs, during(3, 5, asJSON("[]"), asJSON(`{"error":"no table"}`)), Degraded},
	} {
		stored, _ := json.Marshal(baselineOf(metered(traffic.New(), asJSON(c.old)), 100))
		if f, _ := judgeReplies(stored, c.new); f.Verdict != c.want {
			t.Errorf("%s: %+v, want %d", name, f, c.want)
		}
	}
}

// listRoutes returns the traffic of one request a second on each of the paths, whose bodies are given.
func listRoutes(m *traffic.Meter, bodies map[string]string) func(int) traffic.Sample {
	return func(int) traffic.Sample {
		for path, body := range bodies {
			send := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { asJSON(body)(w, 0) })
			m.Serve(send, struct{ http.ResponseWriter }{httptest.NewRecorder()}, httptest.NewRequest("GET", path, nil))
		}
		return m.Take()
	}
}

func TestEmptyListsOnSeveralRoutes(t *testing.T) {
	const filled, empty = `{"items":[1]}`, `{"items":[]}`
	base := baselineOf(listRoutes(traffic.New(), map[string]string{"/books": filled, "/users": filled}), 100)
	both := listRoutes(traffic.New(), map[string]string{"/books": empty, "/users": empty})
	one := listRoutes(traffic.New(), map[string]string{"/books": empty, "/users": filled})

	for name, c := range map[string]struct {
		traffic func(int) traffic.Sample
		want    Verdict
	}{
		"both are empty":     {both, Degraded},
		"one is empty":       {one, Fine},
		"one is soon filled": {from(20, both, one), Fine},
	} {
		var h History
		j := New(base)
		var f Finding
		for second := range 40 {
			s := c.traffic(second)
			h.Add(s, true)
			f, _ = j.Add(s, false)
		}
		if f.Verdict != c.want {
			t.Errorf("%s: %+v, want %d", name, f, c.want)
		}

		// Only a route under an alarm keeps its earlier habits for the next upgrade.
		h.KeepHabits(j, false)
		kept := slices.Equal(h.Baseline().Routes["GET /books"].Habits.list(), base.Routes["GET /books"].Habits.list())
		if kept != (c.want == Degraded) {
			t.Errorf("%s: the earlier habits are kept: %v", name, kept)
		}
	}
}
