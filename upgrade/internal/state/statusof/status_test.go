package statusof

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

func allMembers(v decide.View) []api.StatusMember {
	var all []api.StatusMember
	for _, m := range v.Members {
		all = append(all, Member(&v, m))
	}
	return all
}

// Every member reports the same status of the members.
func TestStatusFromAnyMember(t *testing.T) {
	// m2 is upgraded, and has gone down. m3 has been in its turn for a minute, and waits for m2.
	v := three()
	completeTurn(&v, "m2")
	editReport(&v, "m2", func(r *runstate.Report) {
		r.Version = "2"
		r.Previous = "1"
	})
	v.Members[1].Healthy = false
	v.Run.Turns = []tracking.Turn{{
		Member: "m3", Attempt: 1, State: tracking.Prepared, Digest: "new", OldBoot: "b3", Text: "prepared 1 -> 2",
		Since: v.Now, Began: v.Now.Add(-time.Minute), Budget: time.Hour - time.Minute,
	}}
	downSince := v.Now.Add(-5 * time.Second)
	v.Run.Waiting = &tracking.Waiting{
		Gate:    "B",
		Reason:  "QuorumAtRisk",
		Member:  "m3",
		Because: []string{"m2"},
		Message: "m2 is down",
		Since:   downSince,
	}
	for _, id := range []string{"m1", "m2", "m3"} { // all are built with this library version
		editReport(&v, id, func(r *runstate.Report) {
			r.Features = []string{features.Label}
			r.FeaturesOf = r.Boot
		})
	}

	fromLeader := allMembers(seenBy(v, "m1"))

	// The leader's status is right.
	type summary struct {
		State, Reason, Role, Version, Previous string
		Holds                                  bool
		UnhealthySince, Deadline               *time.Time
	}
	got := map[string]summary{}
	for _, m := range fromLeader {
		got[m.ID] = summary{
			State: m.State, Reason: deref(m.Reason), Role: m.Role, Version: m.Version, Previous: deref(m.Previous),
			Holds: m.Holds, UnhealthySince: m.Ill, Deadline: m.Until,
		}
	}
	deadline := v.Now.Add(59 * time.Minute)
	want := map[string]summary{
		"m1": {State: "pending", Reason: "LeaderGoesLast", Role: "leader", Version: "1", Holds: true},
		"m2": {State: "done", Role: "voter", Version: "2", Previous: "1", Holds: true, UnhealthySince: &downSince},
		"m3": {
			State:    "prepared",
			Reason:   "QuorumAtRisk",
			Role:     "voter",
			Version:  "1",
			Holds:    true,
			Deadline: &deadline,
		},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("status from the leader (-want +got):\n%s", diff)
	}

	// The followers agree with it.
	for _, id := range []string{"m2", "m3"} {
		if diff := cmp.Diff(fromLeader, allMembers(seenBy(v, id))); diff != "" {
			t.Errorf("status (-leader +%s):\n%s", id, diff)
		}
	}
}

func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func TestStatusOfPending(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*decide.View)
		want string // state and reason of m1, m2, m3
	}{
		"staged": {
			edit: func(v *decide.View) { v.Run.Status = tracking.Staged },
			want: "pending LeaderGoesLast, pending, pending",
		},
		"one in flight": {
			edit: func(v *decide.View) { turnOfM2(v, tracking.Claimed) },
			want: "pending LeaderGoesLast, claimed, pending OtherInFlight",
		},
		"paused": {
			edit: func(v *decide.View) { v.Run.Wish = tracking.Pause },
			want: "pending LeaderGoesLast, pending Paused, pending Paused",
		},
		"cancelling": {
			edit: func(v *decide.View) { v.Run.Wish = tracking.Cancel },
			want: "pending CancelPending, pending CancelPending, pending CancelPending",
		},
		"admission gate": {
			edit: func(v *decide.View) {
				v.Run.Waiting = &tracking.Waiting{
					Gate:    "A",
					Reason:  "MemberUnhealthy",
					Member:  "m2",
					Message: "m3 is down",
				}
			},
			want: "pending LeaderGoesLast, pending MemberUnhealthy, pending",
		},
		"ran it already": {
			edit: func(v *decide.View) {
				editReport(v, "m3", func(r *runstate.Report) { r.Program = "new" })
			},
			want: "pending LeaderGoesLast, pending, skipped",
		},
		"forgotten": {
			edit: func(v *decide.View) { v.Run.Forgotten = []string{"m3"} },
			want: "pending LeaderGoesLast, pending, skipped Forgotten",
		},
		"failed": {
			edit: func(v *decide.View) {
				completeTurn(v, "m2")
				v.Run.Status = tracking.Failed
				v.Run.FailedMember = "m3"
				v.Run.Reason = "BootFailed"
			},
			want: "pending, done, failed BootFailed",
		},
		"gone": {
			edit: func(v *decide.View) { v.Run = runstate.Run{} },
			want: "pending, pending, pending",
		},
	} {
		t.Run(name, func(t *testing.T) {
			v := three()
			c.edit(&v)

			var states []string
			for _, member := range allMembers(v) {
				states = append(states, strings.TrimSpace(member.State+" "+deref(member.Reason)))
			}

			if got := strings.Join(states, ", "); got != c.want {
				t.Errorf("states %q, want %q", got, c.want)
			}
		})
	}
}

// The phase of a run and the commands that apply to it, if no member keeps a previous binary.
func TestPhaseAndActions(t *testing.T) {
	const canCommit, canRollBack = false, false

	for _, c := range []struct {
		run         runstate.Run
		wantPhase   string
		wantActions string
	}{
		{
			run:         runstate.Run{},
			wantPhase:   "",
			wantActions: "stage",
		},
		{
			run:         runstate.Run{Status: tracking.Staging},
			wantPhase:   "replicating",
			wantActions: "unstage",
		},
		{
			run:         runstate.Run{Status: tracking.Staged},
			wantPhase:   "",
			wantActions: "start unstage",
		},
		{
			run:         runstate.Run{Status: tracking.Working},
			wantPhase:   "",
			wantActions: "pause unstage",
		},
		{
			run:         runstate.Run{Status: tracking.Working, Turns: []tracking.Turn{{Member: "m1", To: "m2"}}},
			wantPhase:   "handing-off",
			wantActions: "pause unstage",
		},
		{
			run: runstate.Run{
				Status: tracking.Working,
				Wish:   tracking.Pause,
				Turns:  []tracking.Turn{{Member: "m1", To: "m2"}},
			},
			wantPhase:   "paused",
			wantActions: "resume unstage",
		},
		{
			run:         runstate.Run{Status: tracking.Working, Wish: tracking.Cancel},
			wantPhase:   "cancelling",
			wantActions: "",
		},
		{
			run:         runstate.Run{Status: tracking.Failed, Wish: tracking.Cancel},
			wantPhase:   "cancelling",
			wantActions: "",
		},
		{
			run:         runstate.Run{Status: tracking.Failed, Wish: tracking.Pause},
			wantPhase:   "",
			wantActions: "retry unstage",
		},
		{
			run:         runstate.Run{Status: tracking.Failed},
			wantPhase:   "",
			wantActions: "retry unstage",
		},
		{
			run:         runstate.Run{Status: tracking.Finished},
			wantPhase:   "",
			wantActions: "unstage",
		},
	} {
		if got := Phase(&c.run); got != c.wantPhase {
			t.Errorf("%s, wish %q: phase %q, want %q", c.run.Status, c.run.Wish, got, c.wantPhase)
		}
		if got := strings.Join(Actions(&c.run, canCommit, canRollBack), " "); got != c.wantActions {
			t.Errorf("%s, wish %q: actions %q, want %q", c.run.Status, c.run.Wish, got, c.wantActions)
		}
	}
}

func TestActionsWithPreviousBinary(t *testing.T) {
	const canCommit, canRollBack = true, true

	for _, c := range []struct {
		run  runstate.Run
		want string
	}{
		{runstate.Run{}, "stage rollback commit"},
		{runstate.Run{Status: tracking.Staged}, "start rollback unstage"},
		{runstate.Run{Status: tracking.Failed}, "retry rollback unstage"},
		{runstate.Run{Status: tracking.Finished}, "rollback commit unstage"},
	} {
		if got := strings.Join(Actions(&c.run, canCommit, canRollBack), " "); got != c.want {
			t.Errorf("status %q: actions %q, want %q", c.run.Status, got, c.want)
		}
	}
}

// The status says who has paused a run and when, until the run ends.
func TestPausedOnlyWhileWorking(t *testing.T) {
	pausedAt := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	run := runstate.Run{Status: tracking.Working, Wish: tracking.Pause, PausedBy: "jane", PausedAt: pausedAt}

	if got := Pause(&run); got == nil || got.By != "jane" || !got.Since.Equal(pausedAt) {
		t.Errorf("working run: pause %+v, want one by jane since %v", got, pausedAt)
	}

	run.Status = tracking.Failed
	if got := Pause(&run); got != nil {
		t.Errorf("failed run: pause %+v, want none", got)
	}
}

// Followers know a turn's deadline to within a minute, however often its budget was rewritten.
func TestTurnDeadline(t *testing.T) {
	for _, c := range []struct {
		name     string
		seenBy   string        // m1 coordinates
		beganAgo time.Duration // the turn of m3
		budget   time.Duration // as last written
		wantLeft time.Duration
	}{
		{
			name:     "the coordinator counts",
			seenBy:   "m1",
			beganAgo: time.Minute,
			budget:   59*time.Minute + 20*time.Second,
			wantLeft: 59 * time.Minute,
		},
		{
			name:     "nothing was lost",
			seenBy:   "m2",
			beganAgo: time.Minute,
			budget:   59*time.Minute + 20*time.Second,
			wantLeft: 59 * time.Minute,
		},
		{
			name:     "long outage of the record",
			seenBy:   "m2",
			beganAgo: 40 * time.Minute,
			budget:   50 * time.Minute,
			wantLeft: 49*time.Minute - time.Second,
		},
		{
			name:     "more than there was",
			seenBy:   "m2",
			beganAgo: 0,
			budget:   30 * time.Minute,
			wantLeft: 30 * time.Minute,
		},
	} {
		v := seenBy(three(), c.seenBy)
		v.Local.Spent = map[string]time.Duration{"m3": 20 * time.Second} // since the budget was written
		turn := tracking.Turn{Member: "m3", Began: v.Now.Add(-c.beganAgo), Budget: c.budget}

		if left := turnDeadline(&v, turn).Sub(v.Now); left != c.wantLeft {
			t.Errorf("%s: deadline in %v, want in %v", c.name, left, c.wantLeft)
		}
	}
}

// While a new binary starts, every member shows the trial's deadline, because the rollback comes long before the turn
// times out.
func TestTurnDeadlineDuringTrial(t *testing.T) {
	const ofTrial, ofTurn = "when 1 is restored, unless the new version is healthy", "the turn"

	for _, c := range []struct {
		name       string
		state      tracking.State
		trialLimit time.Duration // Turn.Confirm
		elapsed    time.Duration // since the turn has entered its state
		want       time.Duration // the deadline, from that time on
		wantOwner  string        // what the deadline belongs to
	}{
		{
			name: "restarting", state: tracking.Restarting, trialLimit: 2 * time.Minute,
			want: 2 * time.Minute, wantOwner: ofTrial,
		},
		{
			name: "rejoining", state: tracking.Rejoining, trialLimit: 2 * time.Minute,
			want: 2 * time.Minute, wantOwner: ofTrial,
		},
		{
			name: "not gone yet", state: tracking.Prepared, trialLimit: 2 * time.Minute,
			want: time.Hour, wantOwner: ofTurn,
		},
		{
			name: "no trial deadline", state: tracking.Restarting, trialLimit: 0,
			want: time.Hour, wantOwner: ofTurn,
		},
		{
			name: "the member reports a later deadline", state: tracking.Restarting, trialLimit: 2 * time.Minute,
			elapsed: 3 * time.Minute,
			want:    time.Hour, wantOwner: ofTurn,
		},
		{
			name: "the turn ends before", state: tracking.Restarting, trialLimit: 2 * time.Hour,
			want: time.Hour, wantOwner: ofTurn,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := three()
			began := v.Now
			v.Now = began.Add(c.elapsed)
			turn := turnOfM2(&v, c.state)
			turn.Since = began
			turn.Began = began
			turn.Asked = "n"
			turn.From = "1"
			turn.Confirm = c.trialLimit
			turn.Budget = time.Hour - c.elapsed
			v.Run.Waiting = &tracking.Waiting{
				Reason: "NotBackYet",
				Member: "m2",
				Since:  began,
				Until:  began.Add(time.Hour),
				Owner:  ofTurn,
			}

			want := began.Add(c.want)
			for _, id := range []string{"m1", "m3"} {
				seen := seenBy(v, id)
				m2, _ := seen.MemberOf("m2")

				if got := Member(&seen, m2).Until; got == nil || !got.Equal(want) {
					t.Errorf("seen by %s: m2 has until %v, want %v", id, got, want)
				}
				if got := Waiting(&seen); !got.Until.Equal(want) || got.Owner != c.wantOwner {
					t.Errorf("seen by %s: waits until %v (%s), want %v (%s)",
						id, got.Until, got.Owner, want, c.wantOwner)
				}
			}

			// The status must not change the run that it describes.
			if got := v.Run.Waiting.Owner; got != ofTurn {
				t.Errorf("owner of the wait on record %q, want still %q", got, ofTurn)
			}
		})
	}
}

// The status of a run that has failed a member's checks names the check, if only one has failed.
func TestRunNamesTheFailedCheck(t *testing.T) {
	for check, want := range map[string]*string{
		"failed-before": new("failed-before"),
		"dir-space":     new("dir-space"),
		"":              nil, // several have failed
	} {
		v := three()
		v.Reports["m2"].Checked.Text = "so it is"
		v.Reports["m2"].Checked.Check = check
		v.Run = v.FailRun(v.Draft(), "m2", "PrerequisiteFailed", "what happened").Run

		if diff := cmp.Diff(want, Run(&v).FailedCheck); diff != "" {
			t.Errorf("check %q: failed check in the status (-want +got):\n%s", check, diff)
		}
	}
}
