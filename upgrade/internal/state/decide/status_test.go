package decide

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// from returns v as member id sees it.
func (v View) from(id string) View {
	v.Self, v.Boot = id, strings.Replace(id, "m", "b", 1)
	r := v.Reports[id]
	v.Local.Digest = r.Program
	v.Local.Version = r.Version
	v.Local.Addr = r.Addr
	return v
}

func (v View) statusMembers() []api.StatusMember {
	var all []api.StatusMember
	for _, m := range v.Members {
		all = append(all, v.StatusMember(m))
	}
	return all
}

// Every member reports the same status of the members.
func TestStatusFromAnyMember(t *testing.T) {
	v := three()
	v.done("m2")
	v.report("m2", func(r *tracking.Report) { r.Version, r.Previous = "2", "1" })
	v.Run.Turns = []tracking.Turn{{Member: "m3", Attempt: 1, State: tracking.Prepared, Since: v.Now, Began: v.Now.Add(-time.Minute),
		Budget: time.Hour - time.Minute, Digest: "new", OldBoot: "b3", Text: "prepared 1 -> 2"}}
	v.Members[1].Healthy = false
	v.Run.Waiting = &tracking.Waiting{Gate: "B", Reason: "QuorumAtRisk", Member: "m3", Because: []string{"m2"}, Message: "m2 is down", Since: v.Now.Add(-5 * time.Second)}
	want := v.from("m1").statusMembers()
	for _, id := range []string{"m2", "m3"} {
		if got := v.from(id).statusMembers(); !cmp.Equal(want, got) {
			t.Errorf("from %s:\n%s", id, cmp.Diff(want, got))
		}
	}
	for _, c := range []struct{ id, state, reason, role, version, previous string }{
		{"m1", "pending", "LeaderGoesLast", "leader", "1", ""},
		{"m2", "done", "", "voter", "2", "1"},
		{"m3", "prepared", "QuorumAtRisk", "voter", "1", ""},
	} {
		i := slices.IndexFunc(want, func(s api.StatusMember) bool { return s.ID == c.id })
		s := want[i]
		if s.State != c.state || deref(s.Reason) != c.reason || s.Role != c.role || s.Version != c.version || deref(s.Previous) != c.previous || !s.Holds {
			t.Errorf("%+v, want %+v", s, c)
		}
		if (s.Ill != nil) != (c.id == "m2") || s.Ill != nil && !s.Ill.Equal(v.Run.Waiting.Since) {
			t.Errorf("%s is not well since %v", c.id, s.Ill)
		}
		if (s.Until != nil) != (c.id == "m3") || s.Until != nil && !s.Until.Equal(v.Now.Add(59*time.Minute)) {
			t.Errorf("%s has until %v", c.id, s.Until)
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
		edit func(*View)
		want string // state and reason of m1, m2, m3
	}{
		"staged":        {func(v *View) { v.Run.Status = tracking.Staged }, "pending LeaderGoesLast, pending, pending"},
		"one in flight": {func(v *View) { v.turnOf2(tracking.Claimed, nil) }, "pending LeaderGoesLast, claimed, pending OtherInFlight"},
		"paused":        {func(v *View) { v.Run.Wish = tracking.Pause }, "pending LeaderGoesLast, pending Paused, pending Paused"},
		"cancelling":    {func(v *View) { v.Run.Wish = tracking.Cancel }, "pending CancelPending, pending CancelPending, pending CancelPending"},
		"admission gate": {func(v *View) {
			v.Run.Waiting = &tracking.Waiting{Gate: "A", Reason: "MemberUnhealthy", Member: "m2", Message: "m3 is down"}
		}, "pending LeaderGoesLast, pending MemberUnhealthy, pending"},
		"ran it already": {func(v *View) {
			v.report("m3", func(r *tracking.Report) { r.Program = "new" })
		}, "pending LeaderGoesLast, pending, skipped"},
		"forgotten": {func(v *View) { v.Run.Forgotten = []string{"m3"} }, "pending LeaderGoesLast, pending, skipped Forgotten"},
		"failed": {func(v *View) {
			v.done("m2")
			v.Run.Status = tracking.Failed
			v.Run.FailedMember = "m3"
			v.Run.Reason = "BootFailed"
		}, "pending, done, failed BootFailed"},
		"gone": {func(v *View) { v.Run = tracking.Run{} }, "pending, pending, pending"},
	} {
		t.Run(name, func(t *testing.T) {
			v := three()
			c.edit(&v)
			var got []string
			for _, s := range v.statusMembers() {
				got = append(got, strings.TrimSpace(s.State+" "+deref(s.Reason)))
			}
			if s := strings.Join(got, ", "); s != c.want {
				t.Errorf("%s, want %s", s, c.want)
			}
		})
	}
}

func TestPhaseAndActions(t *testing.T) {
	for _, c := range []struct {
		run   tracking.Run
		phase string
		verbs string
	}{
		{tracking.Run{}, "", "stage"},
		{tracking.Run{Status: tracking.Staging}, "replicating", "unstage"},
		{tracking.Run{Status: tracking.Staged}, "", "start unstage"},
		{tracking.Run{Status: tracking.Working}, "", "pause unstage"},
		{tracking.Run{Status: tracking.Working, Turns: []tracking.Turn{{Member: "m1", To: "m2"}}}, "handing-off", "pause unstage"},
		{tracking.Run{Status: tracking.Working, Wish: tracking.Pause, Turns: []tracking.Turn{{Member: "m1", To: "m2"}}}, "paused", "resume unstage"},
		{tracking.Run{Status: tracking.Working, Wish: tracking.Cancel}, "cancelling", ""},
		{tracking.Run{Status: tracking.Failed, Wish: tracking.Cancel}, "cancelling", ""},
		{tracking.Run{Status: tracking.Failed, Wish: tracking.Pause}, "", "retry unstage"},
		{tracking.Run{Status: tracking.Failed}, "", "retry unstage"},
		{tracking.Run{Status: tracking.Finished}, "", "unstage"},
	} {
		if got := PhaseOf(&c.run); got != c.phase {
			t.Errorf("%s, wish %q: phase %q, want %q", c.run.Status, c.run.Wish, got, c.phase)
		}
		if got := strings.Join(Actions(&c.run, false, false), " "); got != c.verbs {
			t.Errorf("%s, wish %q: %q, want %q", c.run.Status, c.run.Wish, got, c.verbs)
		}
	}
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for _, c := range []struct {
		run   tracking.Run
		verbs string
	}{
		{tracking.Run{}, "stage rollback commit"},
		{tracking.Run{Status: tracking.Staged}, "start rollback unstage"},
		{tracking.Run{Status: tracking.Failed}, "retry rollback unstage"},
		{tracking.Run{Status: tracking.Finished}, "rollback commit unstage"},
	} {
		if got := strings.Join(Actions(&c.run, true, true), " "); got != c.verbs {
			t.Errorf("%s %q, with a program to go back to: %q, want %q", c.run.Status, c.run.Kind, got, c.verbs)
		}
	}
	r := tracking.Run{Status: tracking.Working, Wish: tracking.Pause, PausedBy: "jane", PausedAt: at}
	if got := Paused(&r); got == nil || got.By != "jane" || !got.Since.Equal(at) {
		t.Errorf("paused: %+v", got)
	}
	r.Status = tracking.Failed
	if got := Paused(&r); got != nil {
		t.Errorf("a run that failed is paused: %+v", got)
	}
}

// Followers know a turn's deadline to within a minute, however often its budget was rewritten.
func TestTurnDeadline(t *testing.T) {
	v := three()
	at := func(d time.Duration) time.Time { return v.Now.Add(d) }
	for _, c := range []struct {
		name                string
		began, budget, want time.Duration // from now; spent is 20s
		leads               bool
	}{
		{"the coordinator counts", -time.Minute, 59*time.Minute + 20*time.Second, 59 * time.Minute, true},
		{"nothing was lost", -time.Minute, 59*time.Minute + 20*time.Second, 59 * time.Minute, false},
		{"long outage of the record", -40 * time.Minute, 50 * time.Minute, 49*time.Minute - time.Second, false},
		{"more than there was", 0, 30 * time.Minute, 30 * time.Minute, false},
	} {
		v := three()
		v.Local.Spent = map[string]time.Duration{"m3": 20 * time.Second}
		if !c.leads {
			v = v.from("m2")
		}
		if got := v.turnDeadline(tracking.Turn{Member: "m3", Began: at(c.began), Budget: c.budget}); !got.Equal(at(c.want)) {
			t.Errorf("%s: in %v, want %v", c.name, got.Sub(v.Now), c.want)
		}
	}
}

// While a new binary starts, every member shows the trial's deadline, because the rollback comes long before the turn
// times out.
func TestTurnDeadlineDuringTrial(t *testing.T) {
	for _, c := range []struct {
		name  string
		state tracking.State
		edit  func(*View, *tracking.Turn)
		until time.Duration // from the last step on
		owner string
	}{
		{"restarting", tracking.Restarting, nil, 2 * time.Minute, "when 1 is restored, unless the new version is healthy"},
		{"rejoining", tracking.Rejoining, nil, 2 * time.Minute, "when 1 is restored, unless the new version is healthy"},
		{"not gone yet", tracking.Prepared, nil, time.Hour, "the turn"},
		{"no trial deadline", tracking.Restarting, func(_ *View, t *tracking.Turn) { t.Confirm = 0 }, time.Hour, "the turn"},
		{"the member reports a later deadline", tracking.Restarting, func(v *View, _ *tracking.Turn) { v.Now = v.Now.Add(3 * time.Minute) }, time.Hour, "the turn"},
		{"the turn ends before", tracking.Restarting, func(_ *View, t *tracking.Turn) { t.Confirm = 2 * time.Hour }, time.Hour, "the turn"},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := three()
			began := v.Now
			turn := tracking.Turn{Member: "m2", Attempt: 1, State: c.state, Since: v.Now, Began: v.Now, Asked: "n", Budget: time.Hour,
				Digest: "new", OldBoot: "b2", From: "1", Confirm: 2 * time.Minute}
			if c.edit != nil {
				c.edit(&v, &turn)
			}
			turn.Budget -= v.Now.Sub(began)
			v.Run.Turns = []tracking.Turn{turn}
			v.Run.Waiting = &tracking.Waiting{Reason: "NotBackYet", Member: "m2", Since: began, Until: began.Add(time.Hour), Owner: "the turn"}
			for _, asked := range []string{"m1", "m3"} {
				v := v.from(asked)
				m, _ := v.MemberOf("m2")
				if s := v.StatusMember(m); s.Until == nil || !s.Until.Equal(began.Add(c.until)) {
					t.Errorf("%s: until %v, want %v after %v", asked, s.Until, c.until, began)
				}
				if w := v.Waiting(); !w.Until.Equal(began.Add(c.until)) || w.Owner != c.owner {
					t.Errorf("%s: waits until %v, %s; want %v after %v, %s", asked, w.Until, w.Owner, c.until, began, c.owner)
				}
			}
			if v.Run.Waiting.Owner != "the turn" {
				t.Error("what is on record was changed")
			}
		})
	}
}
