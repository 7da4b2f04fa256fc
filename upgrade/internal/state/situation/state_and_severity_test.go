package situation

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// upgraded returns a cluster of n members that has finished an upgrade.
func upgraded(n int) api.Status {
	status := api.Status{
		Status:     "finished",
		ObservedAt: time.Unix(1e9, 0),
		Actions:    []string{"commit", "rollback"},
		Run:        &api.StatusRun{From: "1.0.0", To: "1.1.0"},
		Rollback:   &api.StatusRollback{To: "1.0.0"},
		Left:       time.Minute,
	}
	for i := range n {
		member := api.StatusMember{ID: fmt.Sprint("m", i+1), Healthy: true, Version: "1.1.0", State: "done"}
		status.Members = append(status.Members, member)
	}
	return status
}

// A summary is what an operator sees first of a Situation.
type summary struct {
	state    State
	severity Severity
	topic    string // of the leading finding
}

func summarize(s Situation) summary {
	return summary{state: s.State, severity: s.Severity, topic: s.Findings[0].Topic}
}

// verbs returns the verb of each step's command, or "manual" for a step without one.
func verbs(steps []Step) []string {
	var all []string
	for _, step := range steps {
		if len(step.Command) == 0 {
			all = append(all, "manual")
		} else {
			all = append(all, step.Command[0])
		}
	}
	return all
}

// The worst finding comes first, and sets the severity. Some facts become worse as they last.
func TestWorstFactLeads(t *testing.T) {
	// In a fleet that needs all three members, one has left for its restart.
	restartingFor := func(d time.Duration) func(*api.Status) {
		return func(s *api.Status) {
			since := s.ObservedAt.Add(-d)
			s.Status = "working"
			s.Fleet = &api.StatusFleet{MinAvailable: 3}
			s.Members[0].State = "restarting"
			s.Members[0].Healthy = false
			s.Members[0].NotServing = "NotBackYet"
			s.Members[0].Since = &since
		}
	}
	waitingFor := func(d time.Duration) func(*api.Status) {
		return func(s *api.Status) {
			s.Status = "working"
			s.Waiting = &tracking.Waiting{Reason: "HandOverRefused", Since: s.ObservedAt.Add(-d)}
		}
	}
	feedUnreachableFor := func(d time.Duration) func(*api.Status) {
		return func(s *api.Status) {
			problem := &tracking.Waiting{Reason: "FeedUnreachable", Since: s.ObservedAt.Add(-d)}
			s.Feed = &api.StatusFeed{Problem: problem}
		}
	}

	tests := []struct {
		name        string
		edit        func(*api.Status) // applies to a finished upgrade of three members
		want        summary
		wantServing int
		wantLeft    time.Duration
		wantSteps   []string
	}{
		{
			name:        "healthy",
			edit:        func(*api.Status) {},
			want:        summary{state: "ok", severity: "ok", topic: "run"},
			wantServing: 3,
			wantSteps:   []string{"commit", "rollback"},
		},
		{
			name: "outdated",
			edit: func(s *api.Status) {
				s.Fleet = &api.StatusFleet{Oldest: "1.2.0"}
				for i := range s.Members {
					s.Members[i].NotServing = "Outdated"
				}
			},
			want:        summary{state: "unavailable", severity: "critical", topic: "serving"},
			wantServing: 0,
			wantSteps:   []string{"FILE"},
		},
		{
			name: "one of a fleet is down",
			edit: func(s *api.Status) {
				s.Fleet = &api.StatusFleet{}
				s.Members[0].Healthy = false
				s.Members[0].NotServing = "MemberUnhealthy"
			},
			want:        summary{state: "ok", severity: "warning", topic: "not answering"},
			wantServing: 2,
			wantSteps:   []string{"commit", "rollback"},
		},
		{
			name: "a damaged replica",
			edit: func(s *api.Status) {
				s.Members[1].Damaged = "1.0.9 rejected log entry 7"
				s.Alarms = []api.Alarm{{Source: AlarmDamage, Member: "m2", Text: s.Members[1].Damaged}}
			},
			want:        summary{state: "alarm", severity: "critical", topic: "damaged"},
			wantServing: 3,
			wantSteps:   []string{"manual", "repaired", "rollback"},
		},
		{
			name:        "a planned restart",
			edit:        restartingFor(time.Second),
			want:        summary{state: "working", severity: "info", topic: "run"},
			wantServing: 2,
			wantLeft:    time.Minute,
			wantSteps:   []string{"status", "rollback"},
		},
		{
			name:        "an overdue restart",
			edit:        restartingFor(time.Minute),
			want:        summary{state: "unavailable", severity: "critical", topic: "serving"},
			wantServing: 2,
			wantSteps:   []string{"put-back", "status"},
		},
		{
			name:        "a momentary wait",
			edit:        waitingFor(time.Second),
			want:        summary{state: "waiting", severity: "info", topic: "run"},
			wantServing: 3,
			wantSteps:   []string{"manual", "status", "rollback", "cancel"},
		},
		{
			name:        "a lasting wait",
			edit:        waitingFor(time.Minute),
			want:        summary{state: "waiting", severity: "warning", topic: "run"},
			wantServing: 3,
			wantSteps:   []string{"manual", "status", "rollback", "cancel"},
		},
		{
			name:        "one failed poll",
			edit:        feedUnreachableFor(time.Minute),
			want:        summary{state: "ok", severity: "ok", topic: "run"},
			wantServing: 3,
			wantSteps:   []string{"commit", "rollback"},
		},
		{
			name:        "a day of failed polls",
			edit:        feedUnreachableFor(24 * time.Hour),
			want:        summary{state: "ok", severity: "warning", topic: "feed"},
			wantServing: 3,
			wantSteps:   []string{"commit", "rollback"},
		},
		{
			name:        "a withdrawn release",
			edit:        func(s *api.Status) { s.Feed = &api.StatusFeed{Withdrawn: "1.1.0 was withdrawn"} },
			want:        summary{state: "alarm", severity: "critical", topic: "release"},
			wantServing: 3,
			wantSteps:   []string{"available", "rollback"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			status := upgraded(3)
			test.edit(&status)

			result := Of(&status, status.ObservedAt)

			if got := summarize(result); got != test.want {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
			if result.Serving.Count != test.wantServing {
				t.Errorf("members that serve: got %d, want %d", result.Serving.Count, test.wantServing)
			}
			if result.Left != test.wantLeft {
				t.Errorf("time left: got %v, want %v", result.Left, test.wantLeft)
			}
			if got := verbs(result.Next); !slices.Equal(got, test.wantSteps) {
				t.Errorf("steps: got %q, want %q", got, test.wantSteps)
			}
		})
	}
}

// A member that has rolled itself back has drifted, but must not be told to run the release that failed.
func TestDriftDoesNotRecommendAFailedRelease(t *testing.T) {
	tests := []struct {
		name          string
		failedVersion string
		wantFinding   string
	}{
		{name: "the expected release has failed", failedVersion: "1.1.0", wantFinding: "1.0.0 instead of 1.1.0"},
		{name: "another release has failed", failedVersion: "0.9.0", wantFinding: "but should run 1.1.0"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			status := upgraded(1)
			member := &status.Members[0]
			member.Version = "1.0.0"
			member.Expected = "1.1.0"
			member.Bake = &api.StatusBake{Version: test.failedVersion, Alarm: "crashed 3 times"}

			result := Of(&status, status.ObservedAt)

			if result.State != "drift" {
				t.Errorf("state: got %s, want drift", result.State)
			}
			if got := fmt.Sprint(result.Findings); !strings.Contains(got, test.wantFinding) {
				t.Errorf("findings: got %s, want one with %q", got, test.wantFinding)
			}
		})
	}
}

// After a failed run, a member that is down affects its own state and that of the fleet, but not that of other members.
func TestStateOfOneMember(t *testing.T) {
	status := upgraded(3)
	status.Status = "failed"
	status.Fleet = &api.StatusFleet{MinAvailable: 2}
	status.Members[2].Healthy = false

	for id, want := range map[string]State{
		"":   StateMemberDown, // the whole fleet
		"m1": StateFailed,
		"m3": StateMemberDown,
	} {
		if got := OfMember(&status, status.ObservedAt, id).State; got != want {
			t.Errorf("state of %q: got %s, want %s", id, got, want)
		}
	}
}

// A Situation stays small even if each of many members has a different problem.
func TestSizeIsBounded(t *testing.T) {
	const maxSize = 4000
	status := upgraded(20_000)
	for i := range status.Members {
		member := &status.Members[i]
		member.Healthy = i%2 == 0
		member.Expected = "1.1.0"
		// The ID makes each of these texts unique.
		member.Silent = member.ID
		member.Version = member.ID
		member.Behind = member.ID
	}

	encoded, err := json.Marshal(Of(&status, status.ObservedAt))
	if err != nil {
		t.Fatal(err)
	}

	if len(encoded) > maxSize {
		t.Errorf("got %d bytes of JSON, want at most %d", len(encoded), maxSize)
	}
}

func TestRollbackOfAnOrdinaryUpgradeHasNoWarning(t *testing.T) {
	status := upgraded(1)

	if got := RollbackWarnings(&status); got != nil {
		t.Errorf("got the warnings %q, want none", got)
	}
}

// If an upgrade had to skip the readiness check, the version that it replaced may not become ready either.
func TestRollbackWarnsOfAnUnreadyTarget(t *testing.T) {
	status := upgraded(1)
	status.Run.Overrides = []string{"server-ready"}

	if got := RollbackWarnings(&status); len(got) != 1 {
		t.Errorf("got the warnings %q, want one", got)
	}
}

// The absence of a member that a run has excluded is a warning, and changes no exit code.
func TestExcludedMemberIsMissed(t *testing.T) {
	status := upgraded(3)
	status.Run.Forgotten = []string{"m3"}
	status.Members[2] = api.StatusMember{ID: "m3", State: "skipped", NotServing: "MemberUnhealthy"}

	want := summary{state: StateOK, severity: Warning, topic: TopicServing}
	if got := summarize(Of(&status, status.ObservedAt)); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// A rollback that was dismissed after it had reached all members is complete, so nothing suggests undoing it.
func TestDismissedRollbackIsNotUndone(t *testing.T) {
	status := upgraded(3)
	status.Status = "none"
	status.Run = &api.StatusRun{Kind: tracking.KindRollback, From: "1.2.0", To: "1.1.0", Reason: new("CommitsLost")}
	status.Rollback = &api.StatusRollback{To: "1.1.0", ByName: []string{"1.2.0"}}
	for i := range status.Members {
		status.Members[i].Previous = new("1.2.0")
	}

	for _, step := range Of(&status, status.ObservedAt).Next {
		if slices.Contains(step.Command, "1.2.0") {
			t.Errorf("the status suggests %q", step.Command)
		}
	}
}

// After a failed rollback, the rollback target is the release again. An upgrade to it then has nothing to go back to.
func TestNoRollbackIsSuggestedToTheVersionBeingInstalled(t *testing.T) {
	for target, want := range map[string]bool{"1.0.0": true, "1.1.0": false} {
		status := upgraded(3)
		status.Status = "working"
		status.Rollback.To = target

		next := verbs(Of(&status, status.ObservedAt).Next)
		if slices.Contains(next, "rollback") != want {
			t.Errorf("with the target %s, the steps are %q", target, next)
		}

		afterRefusal := AfterRefusal(status, "rollback", &api.Refusal{Reason: "RunInProgress"}).Command
		if slices.Contains(afterRefusal, "rollback") != want {
			t.Errorf("with the target %s, a refusal leads to %q", target, afterRefusal)
		}
	}
}
