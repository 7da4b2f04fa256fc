package screen

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A log must not end with a deadline that has passed while canary analysis prolongs the trial.
func TestProlongedTrialIsReportedOnce(t *testing.T) {
	var lines []string
	var objects int
	output := Output{
		Format:  Lines,
		Print:   func(l ...string) { lines = append(lines, l...) },
		Emit:    func(any) { objects++ },
		OutView: func(time.Duration) term.View { return term.View{} },
	}
	plain := NewReporter(output)
	output.Format = JSON
	stream := NewReporter(output)
	now := time.Now()
	for i, owner := range []string{"MinHealthy", "analysis", "analysis"} {
		until := now.Add(time.Duration(i) * time.Minute) // a deadline that only moves is not reported
		w := &tracking.Waiting{Gate: "C", Reason: reasons.Soaking, Member: "m1", Until: until, Owner: owner}
		plain.Status(api.Status{ObservedAt: now, Waiting: w}, now)
		stream.Status(api.Status{ObservedAt: now, Waiting: w}, now)
	}
	plain.Close()
	if objects != 2 || len(lines) != 2 || !strings.Contains(lines[1], "until="+term.Stamp(now.Add(time.Minute))) {
		t.Errorf("got %d JSON objects and the lines %q, want two of each", objects, lines)
	}
}

func TestDigestShowsFirstCuts(t *testing.T) {
	var d Digest
	for i := range 10 {
		if _, shown := d.Line(term.View{}, tracking.Line{Type: "member.cut"}); shown != (i <= maxTroubles) {
			t.Errorf("line %d is shown: %v", i, shown)
		}
	}
}

// An unknown version leaves no gap in a sentence.
func TestUnknownVersion(t *testing.T) {
	for _, c := range []struct{ from, to, want string }{{"1.0.0", "", "1.0.0 -> ?"}, {"1.0.0", "1.1.0", "1.0.0 -> 1.1.0"}, {"", "1.1.0", "1.1.0"}} {
		if got := versions(c.from, c.to); got != c.want {
			t.Errorf("from %q to %q: %q", c.from, c.to, got)
		}
	}
}
