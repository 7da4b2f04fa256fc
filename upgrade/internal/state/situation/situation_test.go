package situation

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// upgraded returns a cluster of n members that has finished an upgrade.
func upgraded(n int) api.Status {
	s := api.Status{Status: "finished", ObservedAt: time.Unix(1e9, 0), Actions: []string{"commit", "rollback"},
		Run: &api.StatusRun{From: "1.0.0", To: "1.1.0"}, Rollback: &api.StatusRollback{To: "1.0.0"}, Left: time.Minute}
	for i := range n {
		m := api.StatusMember{ID: fmt.Sprint("m", i+1), Healthy: true, Version: "1.1.0", State: "done"}
		s.Members = append(s.Members, m)
	}
	return s
}

func TestWorstFactLeads(t *testing.T) {
	restarts := func(since time.Duration) func(*api.Status) {
		return func(s *api.Status) {
			left := s.ObservedAt.Add(-since)
			s.Status = "working"
			s.Fleet = &api.StatusFleet{MinAvailable: 3}
			s.Members[0].State, s.Members[0].Healthy, s.Members[0].Since = "restarting", false, &left
		}
	}
	waits := func(since time.Duration) func(*api.Status) {
		return func(s *api.Status) {
			s.Status, s.Waiting = "working", &tracking.Waiting{Reason: "HandOverRefused", Since: s.ObservedAt.Add(-since)}
		}
	}
	feedFails := func(since time.Duration) func(*api.Status) {
		return func(s *api.Status) {
			s.Feed = &api.StatusFeed{Problem: &tracking.Waiting{Reason: "FeedUnreachable", Since: s.ObservedAt.Add(-since)}}
		}
	}
	for name, c := range map[string]struct {
		edit func(*api.Status)
		want string // state, severity, leading topic, members that serve, time left, steps
	}{
		"healthy": {func(*api.Status) {}, "ok ok run 3 0s commit rollback"},
		"outdated, from a released server": {func(s *api.Status) { s.Fleet = &api.StatusFleet{Oldest: "1.2.0"} },
			"unavailable critical serving 0 0s FILE"},
		"one of a fleet is down": {func(s *api.Status) { s.Fleet, s.Members[0].Healthy = &api.StatusFleet{}, false },
			"ok warning not answering 2 0s commit rollback"},
		"a damaged replica": {func(s *api.Status) { s.Members[1].Damaged = "1.0.9 rejected log entry 7" },
			"alarm critical damaged 3 0s manual repaired rollback"},
		"a planned restart":  {restarts(time.Second), "working info run 2 1m0s status rollback"},
		"an overdue restart": {restarts(time.Minute), "unavailable critical serving 2 0s put-back status"},
		"a momentary wait":   {waits(time.Second), "waiting info run 3 0s manual status rollback cancel"},
		"a lasting wait":     {waits(time.Minute), "waiting warning run 3 0s manual status rollback cancel"},
		"one failed poll":    {feedFails(time.Minute), "ok ok run 3 0s commit rollback"},
		"a day of them":      {feedFails(24 * time.Hour), "ok warning feed 3 0s commit rollback"},
		"a withdrawn release": {func(s *api.Status) { s.Feed = &api.StatusFeed{Withdrawn: "1.1.0 was withdrawn"} },
			"alarm critical release 3 0s available rollback"},
	} {
		s := upgraded(3)
		c.edit(&s)
		sit := Of(&s, s.ObservedAt)
		got := fmt.Sprintf("%s %s %s %d %v", sit.State, sit.Severity, sit.Findings[0].Topic, sit.Serving.Count, sit.Left)
		for _, st := range sit.Next {
			got += " " + append(st.Command, "manual")[0]
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// A member that has rolled itself back has drifted, but must not be told to run the release that failed.
func TestDriftDoesNotRecommendAFailedRelease(t *testing.T) {
	for failed, want := range map[string]string{"1.1.0": "1.0.0 instead of 1.1.0", "0.9.0": "but should run 1.1.0"} {
		s := upgraded(1)
		m := &s.Members[0]
		m.Version = "1.0.0"
		m.Expected = "1.1.0"
		m.Bake = &api.StatusBake{Version: failed, Alarm: "crashed 3 times"}
		if sit := Of(&s, s.ObservedAt); sit.State != "drift" || !strings.Contains(fmt.Sprint(sit.Findings), want) {
			t.Errorf("after %s has failed: %s, %v; want drift, and %q", failed, sit.State, sit.Findings, want)
		}
	}
}

func TestStateOfOneMember(t *testing.T) {
	s := upgraded(3)
	s.Status = "failed"
	s.Fleet = &api.StatusFleet{MinAvailable: 2}
	s.Members[2].Healthy = false
	for id, want := range map[string]State{"": StateMemberDown, "m1": StateFailed, "m3": StateMemberDown} {
		if got := OfMember(&s, s.ObservedAt, id).State; got != want {
			t.Errorf("%q: %s, want %s", id, got, want)
		}
	}
}

func TestSizeIsBounded(t *testing.T) {
	s := upgraded(20_000)
	for i := range s.Members {
		m := &s.Members[i]
		m.Healthy = i%2 == 0
		m.Silent = m.ID
		m.Version = m.ID
		m.Expected = "1.1.0"
		m.Behind = m.ID
	}
	if text, err := json.Marshal(Of(&s, s.ObservedAt)); err != nil || len(text) > 4000 {
		t.Errorf("%d bytes, %v", len(text), err)
	}
}

func TestRollbackWarnsOfAnUnreadyTarget(t *testing.T) {
	s := upgraded(1)
	if got := RollbackWarnings(&s); got != nil {
		t.Errorf("after an ordinary upgrade: %q", got)
	}
	s.Run.Overrides = []string{"server-ready"}
	if len(RollbackWarnings(&s)) != 1 {
		t.Errorf("after an upgrade from a server that was not ready: %q", RollbackWarnings(&s))
	}
}
