package rule

import (
	"net/http"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// One list that has become empty raises no alarm. Any further loss does.
func TestEmptyLists(t *testing.T) {
	const jobs = `[{"id":1,"name":"digest","owner":"mail","tags":["daily"]}]`
	const queue = `{"queue":"mail","jobs":` + jobs + `}`
	const untagged = `[{"id":1,"name":"digest","owner":"mail","tags":[]}]`
	emptied := asJSON(`{"queue":"mail","jobs":[]}`)

	tests := map[string]struct {
		old  string
		new  reply
		want Verdict
	}{
		"a list of strings": {
			old:  `{"queue":"mail","jobs":["digest"]}`,
			new:  emptied,
			want: Fine,
		},
		"a list of objects": {
			old:  queue,
			new:  emptied,
			want: Fine,
		},
		"in an envelope": {
			old:  `{"data":` + queue + `}`,
			new:  asJSON(`{"data":{"queue":"mail","jobs":[ ]}}`),
			want: Fine,
		},
		"the whole body": {
			old:  jobs,
			new:  asJSON("[]\n"),
			want: Fine,
		},
		"beside one that was empty": {
			old:  `{"a":[],"b":[1]}`,
			new:  asJSON(`{"a":[],"b":[]}`),
			want: Fine,
		},

		"two lists": {
			old:  `{"a":[1],"b":[1]}`,
			new:  asJSON(`{"a":[],"b":[]}`),
			want: Degraded,
		},
		"a list in each entry": {
			old:  jobs,
			new:  asJSON(untagged),
			want: Degraded,
		},
		"a list and a string": {
			old:  queue,
			new:  asJSON(`{"queue":"","jobs":[]}`),
			want: Degraded,
		},
		"null beside an empty list": {
			old:  `{"a":[],"b":[1]}`,
			new:  asJSON(`{"a":[],"b":null}`),
			want: Degraded,
		},
		"a list and the media type": {
			old:  queue,
			new:  typed("text/plain", `{"queue":"mail","jobs":[]}`),
			want: Degraded,
		},
		"a list that is mostly null": {
			old:  queue,
			new:  during(3, 5, emptied, asJSON(`{"queue":"mail","jobs":null}`)),
			want: Degraded,
		},
		"mostly an error": {
			old:  jobs,
			new:  during(3, 5, asJSON("[]"), asJSON(`{"error":"no table"}`)),
			want: Degraded,
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			stored := toJSON(baselineOfReplies(asJSON(tc.old), 100))

			got, _ := judgeReplies(stored, tc.new)

			wantVerdict(t, got, tc.want)
		})
	}
}

// listRoutes returns the traffic of one request a second on each of the paths, whose bodies are given.
func listRoutes(bodies map[string]string) workload {
	meter := traffic.New()
	return func(second int) traffic.Sample {
		for path, body := range bodies {
			serveGet(meter, path, func(w http.ResponseWriter, _ *http.Request) { asJSON(body)(w, second) })
		}
		return meter.Take()
	}
}

func TestEmptyListsOnSeveralRoutes(t *testing.T) {
	const filled, empty = `{"items":[1]}`, `{"items":[]}`
	base := baselineOf(listRoutes(map[string]string{"/books": filled, "/users": filled}), 100)
	bothEmpty := listRoutes(map[string]string{"/books": empty, "/users": empty})
	oneEmpty := listRoutes(map[string]string{"/books": empty, "/users": filled})

	tests := map[string]struct {
		traffic workload
		want    Verdict

		// Only a route under an alarm keeps its earlier habits for the next upgrade.
		wantOldHabits bool
	}{
		"both are empty":     {traffic: bothEmpty, want: Degraded, wantOldHabits: true},
		"one is empty":       {traffic: oneEmpty, want: Fine},
		"one is soon filled": {traffic: from(20, bothEmpty, oneEmpty), want: Fine},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			var history History
			judge := New(base)

			var got Finding
			for second := range 40 {
				sample := tc.traffic(second)
				history.Add(sample, true)
				got, _ = judge.Add(sample, false)
			}
			const accepted = false
			history.KeepHabits(judge, accepted)

			wantVerdict(t, got, tc.want)
			oldHabits := base.Routes["GET /books"].Habits.list()
			nextHabits := history.Baseline().Routes["GET /books"].Habits.list()
			if kept := slices.Equal(nextHabits, oldHabits); kept != tc.wantOldHabits {
				t.Errorf("the earlier habits are kept: %v, want %v", kept, tc.wantOldHabits)
			}
		})
	}
}
