package upgrade_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// same fails unless all members give the same status, and returns it.
func same(f *Cluster) Status {
	f.T.Helper()
	var first Status
	for i, id := range []string{"m1", "m2", "m3"} {
		s, err := f.At(id).Status(f.Ctx)
		if err != nil {
			f.T.Fatalf("%s: %v", id, err)
		}
		if s.ObservedBy != id {
			f.T.Errorf("%s says that it is %s", id, s.ObservedBy)
		}
		if path := s.Members[i].ProgramPath; path == "" || path != s.ProgramPath {
			f.T.Errorf("the program of %s lies at %q, and not at %q", id, s.ProgramPath, path)
		}
		s.ObservedAt, s.ObservedBy, s.Restart, s.ProgramPath = time.Time{}, "", nil, ""
		if i == 0 {
			first = s
		} else if diff := cmp.Diff(first, s); diff != "" {
			f.T.Errorf("m1 and %s say different things:\n%s", id, diff)
		}
	}
	return first
}

func states(s Status) string {
	var all []string
	for _, m := range s.Members {
		all = append(all, m.ID+" "+m.Version+" "+m.State)
	}
	return strings.Join(all, ", ")
}

// All members report the same status before, during and after a run. The leader goes last.
func TestClusterStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		// Nothing is on record, so each member is asked for what it runs.
		s := same(f)
		if got := states(s); s.Status != "none" || got != "m1 1.0.0 pending, m2 1.0.0 pending, m3 1.0.0 pending" || s.Versions["1.0.0"] != 3 || len(s.Versions) != 1 {
			t.Errorf("at first: %s, %s, %v", s.Status, got, s.Versions)
		}
		if data, _, _ := f.Record.Load(t.Context(), runstate.KeyMember+"m2"); data != nil {
			t.Errorf("something was written: %s", data)
		}
		looked := false
		f.Once(InState("m3", tracking.Prepared), func() {
			looked = true
			s := same(f)
			if got := states(s); got != "m1 1.0.0 pending, m2 1.1.0 done, m3 1.0.0 prepared" {
				t.Error(got)
			}
			if p := s.Progress; p != (api.Progress{Done: 1, Total: 3}) {
				t.Errorf("%+v", p)
			}
			if got := deref(s.Members[0].Reason) + " " + deref(s.Members[1].Previous); got != "LeaderGoesLast 1.0.0" {
				t.Error(got)
			}
			if got := strings.Join(s.Actions, " "); got != "pause unstage" {
				t.Error(got)
			}
			if u := s.Members[2].Until; u == nil || time.Until(*u) > time.Hour || time.Until(*u) < 59*time.Minute {
				t.Errorf("m3 has until %v", u)
			}
		})
		begin := time.Now()
		f.Start("m2", StartOptions{By: "jane"})
		if r := f.Ends(); r.Status != tracking.Finished {
			t.Fatalf("ended %s: %s", r.Status, r.FinalState)
		}
		if got := strings.Join(f.Out, " "); got != "m2 m3 m1" || f.Versions() != "m1 1.1.0, m2 1.1.0, m3 1.1.0" {
			t.Errorf("went away in the order %s, want the leader last; now %s", got, f.Versions())
		}
		if took := time.Since(begin); took > 45*time.Second {
			t.Errorf("took %v: four trials and three restarts, and nothing else takes time", took)
		}
		if !looked {
			t.Error("nobody looked")
		}
		time.Sleep(time.Minute) // the last member has restarted and reported
		synctest.Wait()
		s = same(f)
		if got := states(s); s.Status != "finished" || got != "m1 1.1.0 done, m2 1.1.0 done, m3 1.1.0 done" || s.Progress != (api.Progress{Done: 3, Total: 3}) {
			t.Errorf("at last: %s, %s, %+v", s.Status, got, s.Progress)
		}
		for _, m := range s.Members {
			if deref(m.Previous) != "1.0.0" || !m.NewBoot || m.Took == 0 {
				t.Errorf("%s: %s is kept, new boot %v, took %v", m.ID, deref(m.Previous), m.NewBoot, m.Took)
			}
		}
	})
}

// A plan for an archive that is not uploaded yet still holds after staging.
func TestClusterPlanBeforeStaging(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		plan, err := f.At("m3").Plan(f.Ctx, api.CheckOptions{Head: headIn(t, Packed(t, "1.1.0"))})
		if err != nil {
			t.Fatal(err)
		}
		var order []string
		for _, s := range plan.Steps {
			order = append(order, s.Member+" "+s.From+" "+s.To)
		}
		if got := strings.Join(order, ", "); got != "m2 1.0.0 1.1.0, m3 1.0.0 1.1.0, m1 1.0.0 1.1.0" {
			t.Error(got)
		}
		f.Start("m2", StartOptions{Plan: plan.ID})
		if r := f.Ends(); r.Status != tracking.Finished || r.Plan != plan.ID {
			t.Errorf("plan %s ended %s: %s", r.Plan, r.Status, r.FinalState)
		}
		if got := strings.Join(f.Out, " "); got != "m2 m3 m1" {
			t.Errorf("went away in the order %s, and the plan said otherwise", got)
		}
	})
}

// A retry may be repeated after a lost response, even if its run has already ended.
func TestRetryRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		for _, c := range []struct {
			run    runstate.Run
			reason string
		}{
			{runstate.Run{ID: "R2", Status: tracking.Finished, RetryOf: "R1"}, ""},
			{runstate.Run{ID: "R2", Status: tracking.Finished}, "NotFailed"},
		} {
			_, rev, err := m.Record.Load(t.Context(), runstate.KeyRun)
			if err != nil {
				t.Fatal(err)
			}
			data, err := c.run.Encode()
			if err != nil {
				t.Fatal(err)
			}
			if _, err := m.Record.Swap(t.Context(), runstate.KeyRun, rev, data); err != nil {
				t.Fatal(err)
			}
			p := m.Boot()
			synctest.Wait()
			id, err := p.Retry(t.Context(), api.RetryOptions{})
			var no *Refusal
			if errors.As(err, &no); c.reason == "" && (err != nil || id != "R2") || c.reason != "" && (no == nil || no.Reason != c.reason) {
				t.Errorf("%s, retry of %q: %s, %v", c.run.Status, c.run.RetryOf, id, err)
			}
			p.End()
		}
	})
}

// The status describes a pause and a resume.
func TestClusterPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewClusterWith(t, shortTimeout, "m1", "m2", "m3")
		f.Once(InState("m2", tracking.Rejoining), func() {
			if err := f.At("m3").Pause(f.Ctx, api.PauseOptions{By: "jane"}); err != nil {
				t.Error(err)
			}
		})
		f.Start("m1", StartOptions{})
		time.Sleep(5 * time.Minute)
		s := same(f)
		if got := states(s); s.Status != "working" || deref(s.Phase) != "paused" || got != "m1 1.0.0 pending, m2 1.1.0 done, m3 1.0.0 pending" {
			t.Fatalf("%s %s: %s", s.Status, deref(s.Phase), got)
		}
		if s.Paused == nil || s.Paused.By != "jane" || time.Since(s.Paused.Since) < 4*time.Minute || !slices.Equal(s.Actions, []string{"resume", "unstage"}) {
			t.Errorf("%+v, %v", s.Paused, s.Actions)
		}
		if err := f.At("m2").Resume(f.Ctx, api.PauseOptions{By: "joe"}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished {
			t.Errorf("ended %s: %s", r.Status, r.FinalState)
		}
		f.TranscriptHas("run.paused", "paused by jane; no further member is started, m2 is in flight and will be completed")
		f.TranscriptHas("run.resumed", "resumed by joe")
		f.TranscriptHas("leader.hands-over", "hands over leadership to m2")
	})
}

func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
