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

// The line about a restart is held back until that goes wrong, but never shown below a later one.
func TestLinesStayInOrder(t *testing.T) {
	begun := time.Date(2026, 11, 22, 12, 1, 55, 0, time.UTC)
	restarting := tracking.Line{At: begun, Type: "member.restarting", Member: "m1"}
	taken := tracking.Line{At: begun.Add(time.Second), Type: "run.taken-over", Member: "m2"}
	failed := tracking.Line{At: begun.Add(time.Minute), Type: "member.put-back", Member: "m1"}
	for want, lines := range map[string][]tracking.Line{
		"-- watching 12:01:55 m1 restarting 12:02:55 m1 put back": {restarting, failed},
		"-- watching 12:01:56 m2 taken over 12:02:55 m1 put back": {restarting, taken, failed},
	} {
		var shown []string
		view := func(time.Duration) term.View { return term.View{Now: failed.At, Loc: time.UTC} }
		r := &ttyReporter{print: func(l ...string) { shown = append(shown, l...) }, view: view, outv: view, held: map[string]tracking.Line{}}
		r.printAbove(note(view(0), "watching", "")...)
		for _, l := range lines {
			r.Line(l)
		}
		if got := strings.Join(strings.Fields(strings.Join(shown, " ")), " "); got != want {
			t.Errorf("%s\nwant %s", got, want)
		}
	}
}

// A log must not end with a deadline that has passed while canary analysis prolongs the trial.
func TestProlongedTrialIsReportedOnce(t *testing.T) {
	var lines []string
	var objects int
	plain := NewPlainReporter(Output{
		Print:   func(l ...string) { lines = append(lines, l...) },
		OutView: func(time.Duration) term.View { return term.View{} },
	})
	stream := &JSONReporter{Emit: func(any) { objects++ }}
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

func TestMeter(t *testing.T) {
	var m meter
	now := time.Unix(0, 0)
	if m.rate(now) != 0 {
		t.Error("a rate before the first byte")
	}
	for i := range 100 {
		m.add(now.Add(time.Duration(i)*100*time.Millisecond), int64(i)*100_000)
	}
	now = now.Add(9900 * time.Millisecond)
	if got := m.rate(now); got != 1_000_000 {
		t.Errorf("rate %v, want 1000000 a second", got)
	}
	if got := m.rate(now.Add(5 * time.Second)); got > 500_001 {
		t.Errorf("rate %v after five seconds of nothing", got)
	}
	if len(m.marks) > 60 {
		t.Errorf("%d marks are kept", len(m.marks))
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
