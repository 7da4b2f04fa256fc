package departure

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// announced returns the note of a process on member whose forced drain leaves requests unfinished.
func announced(t *testing.T, member string, requests int64) tracking.Line {
	app := &App{DrainTimeout: time.Minute, Drain: func(ctx context.Context) (func(), error) {
		cutoff.Unfinished(ctx).Store(requests)
		return nil, nil
	}}
	text, err := New(app).Drain(t.Context(), Rollback)
	if err != nil {
		t.Fatal(err)
	}
	return tracking.Line{Member: member, Text: text}
}

// counted returns the note of a process on member whose start has closed requests, and one hijacked connection.
func counted(member string, requests int) tracking.Line {
	last := func() restart.Report { return restart.Report{Cut: requests, Hijacked: 1} }
	app := &App{Restart: restart.Method{Last: last}}
	return tracking.Line{Member: member, Text: app.TakeCut()}
}

func TestCutRequestsAreListedOnce(t *testing.T) {
	for _, test := range []struct {
		name  string
		notes []tracking.Line
		omits []int // indexes of notes
	}{
		{name: "same requests", notes: []tracking.Line{announced(t, "m1", 175), counted("m1", 175)}, omits: []int{0}},
		{name: "one request", notes: []tracking.Line{announced(t, "m1", 1), counted("m1", 1)}, omits: []int{0}},
		{name: "no count", notes: []tracking.Line{announced(t, "m1", 175)}},
		{name: "another count", notes: []tracking.Line{announced(t, "m1", 17), counted("m1", 175)}},
		{name: "another member", notes: []tracking.Line{announced(t, "m1", 175), counted("m2", 175)}},
		{name: "an earlier restart", notes: []tracking.Line{counted("m1", 175), announced(t, "m1", 175)}},
		{
			name:  "only the second restart is counted",
			notes: []tracking.Line{announced(t, "m1", 3), announced(t, "m1", 3), counted("m1", 3)},
			omits: []int{1},
		},
	} {
		var want []string
		for i, note := range test.notes {
			if !slices.Contains(test.omits, i) {
				want = append(want, note.Member+": "+note.Text)
			}
		}

		got := situation.CutText(&tracking.CutWork{Total: len(test.notes), Lines: test.notes})
		if got != strings.Join(want, ". ") {
			t.Errorf("%s: got %q, want %q", test.name, got, want)
		}
	}
}
