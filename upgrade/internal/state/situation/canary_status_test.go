package situation

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Each outcome of canary analysis has its own state, leading finding and next steps.
func TestCanaryAnalysis(t *testing.T) {
	raiseAlarm := func(s *api.Status) {
		s.Analysis.Alarm = "1.1.0 is degraded"
		s.Analysis.Degraded = []string{"m1"}
	}
	holdRun := func(s *api.Status) {
		raiseAlarm(s)
		s.Status = "working"
		s.Paused = &api.StatusPaused{By: "canary analysis"}
		s.Analysis.Held = true
	}

	tests := []struct {
		name      string
		edit      func(*api.Status) // applies to a finished upgrade of five members
		want      summary
		wantSteps []string // the command of each step, or the text of a manual one
	}{
		{
			name:      "passed",
			edit:      func(*api.Status) {},
			want:      summary{state: "ok", severity: "ok", topic: "run"},
			wantSteps: []string{"commit", "rollback"},
		},
		{
			name:      "alarm",
			edit:      raiseAlarm,
			want:      summary{state: "alarm", severity: "critical", topic: "canary"},
			wantSteps: []string{"check the log of m1", "rollback", "resume"},
		},
		{
			name:      "alarm, no members",
			edit:      func(s *api.Status) { s.Analysis.Alarm = "degraded" },
			want:      summary{state: "alarm", severity: "critical", topic: "canary"},
			wantSteps: []string{"rollback", "resume"},
		},
		{
			name: "alarm in the bake time",
			edit: func(s *api.Status) {
				s.Members[0].Bake = &api.StatusBake{Version: s.Members[0].Version, Alarm: "is not ready"}
			},
			want:      summary{state: "alarm", severity: "critical", topic: "alarmed"},
			wantSteps: []string{"check the log of m1", "rollback"},
		},
		{
			name: "alarm in the bake time of a version that was rolled back",
			edit: func(s *api.Status) {
				s.Members[0].Bake = &api.StatusBake{Version: "9.0.0", Alarm: "was rolled back"}
			},
			want:      summary{state: "ok", severity: "warning", topic: "alarmed"},
			wantSteps: []string{"check the log of m1", "rollback"},
		},
		{
			name:      "held",
			edit:      holdRun,
			want:      summary{state: "paused", severity: "critical", topic: "canary"},
			wantSteps: []string{"rollback --now", "resume"},
		},
		{
			name: "held, irreversible",
			edit: func(s *api.Status) {
				holdRun(s)
				s.Rollback.To = ""
			},
			want:      summary{state: "paused", severity: "critical", topic: "canary"},
			wantSteps: []string{"cancel", "resume"},
		},
		{
			name: "overruled",
			edit: func(s *api.Status) {
				holdRun(s)
				s.Paused = nil
			},
			want:      summary{state: "working", severity: "critical", topic: "canary"},
			wantSteps: []string{"status --watch", "rollback --now"},
		},
		{
			name:      "few degraded",
			edit:      func(s *api.Status) { s.Analysis.Degraded = []string{"m1"} },
			want:      summary{state: "ok", severity: "warning", topic: "canary"},
			wantSteps: []string{"check the log of m1", "rollback"},
		},
		{
			name: "deferred",
			edit: func(s *api.Status) {
				s.Status = "working"
				s.Analysis.Deferred = []string{"m1"}
			},
			want:      summary{state: "working", severity: "warning", topic: "canary"},
			wantSteps: []string{"status --watch", "rollback --now"},
		},
		{
			name: "failed",
			edit: func(s *api.Status) {
				reason := "PutBack"
				s.Status = "failed"
				s.Run.Reason = &reason
				s.Actions = []string{"retry"}
				s.Analysis.Evidence.Verdict = tracking.VerdictFailed
			},
			want: summary{state: "failed", severity: "warning", topic: "run"},
			wantSteps: []string{
				"FILE",
				"retry --skip-check failed-before",
				"retry --skip-check failed-before --skip-check canary-analysis",
				"unstage",
			},
		},
		{
			name: "held back",
			edit: func(s *api.Status) {
				s.Feed = &api.StatusFeed{Waiting: &tracking.Waiting{Reason: "TriedBefore"}}
			},
			want:      summary{state: "ok", severity: "warning", topic: "feed"},
			wantSteps: []string{"commit", "rollback"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			status := upgraded(5)
			status.Analysis = &api.StatusAnalysis{}
			test.edit(&status)

			result := Of(&status, status.ObservedAt)

			if got := summarize(result); got != test.want {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
			if got := commandLines(result.Next); !slices.Equal(got, test.wantSteps) {
				t.Errorf("steps: got %q, want %q", got, test.wantSteps)
			}
		})
	}
}

// commandLines returns the command of each step, or the text of a manual one.
func commandLines(steps []Step) []string {
	var lines []string
	for _, step := range steps {
		if step.Command == nil {
			lines = append(lines, step.Text)
		} else {
			lines = append(lines, strings.Join(step.Command, " "))
		}
	}
	return lines
}

// A comparison always shows the rate and the errors, and the other figures only if they say something.
func TestComparison(t *testing.T) {
	busy := tracking.Traffic{Seconds: 600, Requests: 60000, Failed: 1, Latency: 400 * time.Microsecond}

	tests := []struct {
		name          string
		before, after tracking.Traffic
		want          string
	}{
		{
			name:   "no requests after the restart",
			before: busy,
			after:  tracking.Traffic{Seconds: 16},
			want:   "requests/s 100 -> 0, errors <0.1% -> -",
		},
		{
			name:   "all requests fail",
			before: busy,
			after:  tracking.Traffic{Seconds: 16, Requests: 40, Failed: 40},
			want:   "requests/s 100 -> 2.5, errors <0.1% -> 100%",
		},
		{
			name:   "all requests are rejected",
			before: busy,
			after:  tracking.Traffic{Seconds: 9, Requests: 9, Rejected: 9},
			want:   "requests/s 100 -> 1.0, errors <0.1% -> 0%, rejected 0% -> 100%",
		},
		{
			name:   "one slow request in the first second",
			before: busy,
			after:  tracking.Traffic{Requests: 1, Latency: 2 * time.Second},
			want:   "requests/s 100 -> -, errors <0.1% -> 0%, latency 0.4ms -> 2.0s",
		},
		{
			name: "no traffic at all",
			want: "no requests",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got := Comparison(tracking.Analysis{Before: test.before, After: test.after})
			if got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
