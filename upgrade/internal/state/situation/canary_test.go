package situation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

func TestCanaryAnalysis(t *testing.T) {
	alarm := func(s *api.Status) { s.Analysis.Alarm, s.Analysis.Degraded = "1.1.0 is degraded", []string{"m1"} }
	held := func(s *api.Status) {
		alarm(s)
		s.Status = "working"
		s.Paused = &api.StatusPaused{By: "canary analysis"}
		s.Analysis.Held = true
	}
	for name, c := range map[string]struct {
		edit func(*api.Status)
		want string // state, severity and leading topic; then the steps
	}{
		"passed": {func(*api.Status) {}, "ok ok run; commit; rollback"},
		"alarm":  {alarm, "alarm critical canary; check the log of m1; rollback; resume"},
		"alarm, no members": {func(s *api.Status) { s.Analysis.Alarm = "degraded" },
			"alarm critical canary; rollback; resume"},
		"alarm in the bake time": {func(s *api.Status) {
			s.Members[0].Bake = &api.StatusBake{Version: s.Members[0].Version, Alarm: "is not ready"}
		}, "alarm critical alarmed; check the log of m1; rollback"},
		"that, after its rollback": {func(s *api.Status) {
			s.Members[0].Bake = &api.StatusBake{Version: "9.0.0", Alarm: "was rolled back"}
		}, "ok warning alarmed; check the log of m1; rollback"},
		"held": {held, "paused critical canary; rollback --now; resume"},
		"held, irreversible": {func(s *api.Status) { held(s); s.Rollback.To = "" },
			"paused critical canary; cancel; resume"},
		"overruled": {func(s *api.Status) { held(s); s.Paused = nil },
			"working critical canary; status --watch; rollback --now"},
		"few degraded": {func(s *api.Status) { s.Analysis.Degraded = []string{"m1"} },
			"ok warning canary; check the log of m1; rollback"},
		"deferred": {func(s *api.Status) { s.Status, s.Analysis.Deferred = "working", []string{"m1"} },
			"working warning canary; status --watch; rollback --now"},
		"failed": {func(s *api.Status) {
			reason := "PutBack"
			s.Status = "failed"
			s.Run.Reason = &reason
			s.Actions = []string{"retry"}
			s.Analysis.Evidence.Verdict = tracking.VerdictFailed
		}, "failed warning run; FILE; retry --skip-check failed-before; " +
			"retry --skip-check failed-before --skip-check canary-analysis; unstage"},
		"held back": {func(s *api.Status) {
			s.Feed = &api.StatusFeed{Waiting: &tracking.Waiting{Reason: "TriedBefore"}}
		}, "ok warning feed; commit; rollback"},
	} {
		s := upgraded(5)
		s.Analysis = &api.StatusAnalysis{}
		c.edit(&s)
		sit := Of(&s, s.ObservedAt)
		got := fmt.Sprintf("%s %s %s", sit.State, sit.Severity, sit.Findings[0].Topic)
		for _, st := range sit.Next {
			if got += "; " + strings.Join(st.Command, " "); st.Command == nil {
				got += st.Text
			}
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestComparison(t *testing.T) {
	before := tracking.Traffic{Seconds: 600, Requests: 60000, Failed: 1, Latency: 400 * time.Microsecond}
	for want, after := range map[string]tracking.Traffic{
		"requests/s 100 -> 0, errors <0.1% -> -":                         {Seconds: 16},
		"requests/s 100 -> 2.5, errors <0.1% -> 100%":                    {Seconds: 16, Requests: 40, Failed: 40},
		"requests/s 100 -> 1.0, errors <0.1% -> 0%, rejected 0% -> 100%": {Seconds: 9, Requests: 9, Rejected: 9},
		"requests/s 100 -> -, errors <0.1% -> 0%, latency 0.4ms -> 2.0s": {Requests: 1, Latency: 2 * time.Second},
	} {
		if got := Comparison(tracking.Analysis{Before: before, After: after}); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	if got := Comparison(tracking.Analysis{}); got != "no requests" {
		t.Errorf("without traffic: %q", got)
	}
}
