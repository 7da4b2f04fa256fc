package decide

import (
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

// A queued rollback is stored in the run that it cancels, and applies to no other run.
func TestQueuedRollback(t *testing.T) {
	wants := func(edit func(*View)) View {
		t.Helper()
		v := three()
		edit(&v)
		r, err := v.QueueRollback(tracking.Back{Run: "S", By: "jane", Rules: v.Plan.Rules})
		if err != nil {
			t.Fatal(err)
		}
		v.Run = r
		return v
	}
	upgraded := func(v *View) { v.report("m2", func(r *tracking.Report) { r.Program, r.Version = "new", "2" }) }
	cancelled := func(v *View) {
		v.Run.Status = tracking.Failed
		v.Run.Reason = "Cancelled"
	}
	removed := func(v *View) { // by a binary that does not know Run.Back
		back := v.Run.Back
		cancelled(v)
		v.Run = v.Tombstone("").Run
		v.Run.Back = back
	}
	for name, c := range map[string]struct {
		before, after func(*View)
		status        tracking.Status // of S; "" if it does not begin
	}{
		"being cancelled":                {upgraded, func(v *View) { v.turnOf2(tracking.Rejoining, nil) }, ""},
		"cancelled":                      {upgraded, cancelled, tracking.Working},
		"failed":                         {func(*View) {}, func(v *View) { cancelled(v); v.Run.Reason = "MemberTimeout" }, tracking.Working},
		"nobody upgraded":                {func(*View) {}, cancelled, tracking.Finished},
		"none upgraded, one unreachable": {func(v *View) { v.Members[2].Healthy = false }, cancelled, tracking.Finished},
		"one unreachable in a retry":     {func(v *View) { v.Members[2].Healthy, v.Run.RetryOf = false, "Q" }, cancelled, tracking.Working},
		"cancelled, another leads":       {upgraded, func(v *View) { cancelled(v); v.lead("m3") }, ""},
		"removed":                        {upgraded, removed, tracking.Working},
		"removed, another leads":         {upgraded, func(v *View) { removed(v); v.lead("m3") }, tracking.Working},
		"removed, nobody upgraded":       {func(*View) {}, func(v *View) { removed(v); v.lead("m3") }, tracking.Working},
		"carried along":                  {upgraded, func(v *View) { removed(v); v.Run.ID = "T" }, ""},
		"removed, and not a member":      {upgraded, func(v *View) { removed(v); v.Members = v.Members[1:] }, ""},
		"cancelled, carried into it ":    {upgraded, func(v *View) { cancelled(v); v.Run.Wish, v.Run.ID = "", "T" }, ""},
	} {
		v := wants(c.before)
		c.after(&v)
		s := Next(v)
		switch r := s.Run; {
		case c.status == "" && r.ID == "S", c.status != "" && (r.ID != "S" || r.Status != c.status):
			t.Errorf("%s: %s %s %s", name, s.Do, r.ID, r.Status)
		case c.status != "" && (r.Kind != tracking.KindRollback || r.RollbackOf != "R" || r.Archive.Version != "1" || r.From != "2" || r.By != "jane" || r.GoesBack()):
			t.Errorf("%s: %+v", name, r)
		}
	}
}

// A queued rollback targets the last version that ran on all members before the run.
func TestQueuedRollbackTarget(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*View)
		want string
	}{
		"nobody upgraded": {func(*View) {}, "1"},
		"none upgraded, one version unknown": {func(v *View) {
			v.Run.Ran = []string{"0", "1"}
			v.report("m3", func(r *tracking.Report) { r.Version = "" })
		}, "1"},
		"half-way": {func(v *View) {
			v.Run.Ran = []string{"0", "1"}
			v.report("m2", func(r *tracking.Report) { r.Version = "2" })
		}, "1"},
		"all upgraded, and not finished": {func(v *View) {
			v.Run.Ran = []string{"0", "1"}
			v.Local.Version = "2"
			for id := range v.Reports {
				v.report(id, func(r *tracking.Report) { r.Version, r.Previous = "2", "1" })
			}
		}, "1"},
		"its rollback was cancelled, but had reached all": {func(v *View) { v.Run.Ran = []string{"1", "2"} }, "1"},
		"another build of it": {func(v *View) {
			v.Run.Ran = []string{"0", "1"}
			v.Run.Archive.Version = "1"
			v.report("m2", func(r *tracking.Report) { r.Previous = "0" })
		}, "1"},
	} {
		v := three()
		c.edit(&v)
		if r, err := v.QueueRollback(tracking.Back{Run: "S"}); err != nil || r.Back.To != c.want || r.Wish != tracking.Cancel {
			t.Errorf("%s: to %q, want %q: %v", name, r.Back.To, c.want, err)
		}
	}
}
