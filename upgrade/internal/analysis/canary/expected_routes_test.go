package canary

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
)

func TestExpectedRoutes(t *testing.T) {
	// Each letter is one second on a route.
	seconds := map[rune]traffic.Counts{
		'.': {},
		'g': {Begun: 1, Good: 1},
		'f': {Begun: 1, Failed: 1},
		'r': {Begun: 1, Rejected: 1},
		'h': {Begun: 1}, // the request has no response yet
		's': {Open: 1},  // a stream is open
	}
	for name, c := range map[string]struct {
		first, second string
		slowest       time.Duration
		excused       int // seconds
		held          bool
	}{
		"no traffic":                   {first: ".........."},
		"only failures":                {first: "ffffffffff", held: true},
		"one failure and nothing else": {first: "..f.......", held: true},
		"one failure beside successes": {first: "..f.......", second: "gggggggggg"},
		"one route of two fails":       {first: "..f....f..", second: "gggggggggg", held: true},
		"a warm-up":                    {first: "fffffffffg"},
		"a later outage":               {first: "gfffffffff"},
		"failures before readiness":    {first: "fff.......", excused: 3},
		"rejections":                   {first: "rrrrrrrrrr"},
		"a request hangs":              {first: "h.........", held: true},
		"a long poll":                  {first: "h.........", slowest: 30 * time.Second},
		"a stream":                     {first: "hsssssssss"},
	} {
		expected := expect([]runstate.ServedRoute{{Name: "first", Slowest: c.slowest}, {Name: "second"}})
		for i, letter := range c.first {
			routes := map[string]traffic.Counts{"first": seconds[letter]}
			if c.second != "" {
				routes["second"] = seconds[rune(c.second[i])]
			}
			expected.add(traffic.Sample{Routes: routes}, i < c.excused)
		}

		if failing := expected.onlyFailing(); (len(failing) > 0) != c.held {
			t.Errorf("%s: the failing routes are %q", name, failing)
		}
	}
}

func TestServedRoutes(t *testing.T) {
	good := traffic.Counts{Begun: 1, Good: 1, Pattern: true}
	failed := traffic.Counts{Begun: 1, Failed: 1, Pattern: true}

	var history rule.History
	add := func(count int, routes map[string]traffic.Counts) {
		for range count {
			history.Add(traffic.Sample{Routes: routes}, true)
		}
	}
	add(10, map[string]traffic.Counts{"GET /long-ago": good})
	add(700, map[string]traffic.Counts{"GET /busy": good, "GET /broke": good, "GET /never": failed})
	add(3, map[string]traffic.Counts{"GET /busy": good, "GET /broke": failed, "GET /learned": {Begun: 1, Good: 1}})
	add(1000, nil) // a drained member may wait long for its reboot

	want := []runstate.ServedRoute{{Name: "GET /busy"}, {Name: traffic.Mask("GET /learned")}}
	if diff := cmp.Diff(want, servedIn(history.Baseline())); diff != "" {
		t.Error(diff)
	}
}
