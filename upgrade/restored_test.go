package upgrade

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// backup returns what puts the record back to how it is now.
func (f *fleet) backup() (restore func()) {
	keys := []string{tracking.KeyPlan, tracking.KeyHistory}
	for id := range f.machines {
		keys = append(keys, tracking.MemberKey(id))
	}
	keys = append(keys, tracking.KeyRun)
	values := map[string][]byte{}
	for _, key := range keys {
		values[key], _, _ = f.record.Load(f.ctx, key)
	}
	return func() {
		f.t.Helper()
		for _, key := range keys {
			for done := false; !done && f.ctx.Err() == nil; { // a member may write in between
				_, rev, _ := f.record.Load(f.ctx, key)
				_, err := f.record.Swap(f.ctx, key, rev, values[key])
				done = err == nil
			}
		}
	}
}

// A run that comes back with a backup does not go on, wherever it stood, and whatever has
// become of it since.
func TestRestoredRunIsEnded(t *testing.T) {
	rollBack := func(f *fleet) {
		if _, err := f.at("m1").Rollback(f.ctx, RollbackOptions{}); err != nil {
			f.t.Fatal(err)
		}
		f.ends()
	}
	for name, c := range map[string]struct {
		at   func(tracking.Run) bool
		then func(*fleet)
		runs string
	}{
		"staged, finished":        {func(r tracking.Run) bool { return r.Status == tracking.Staged }, func(*fleet) {}, "1.1.0"},
		"granted, finished":       {inState("m3", tracking.Granted), func(*fleet) {}, "1.1.0"},
		"granted, rolled back":    {inState("m2", tracking.Granted), rollBack, "1.0.0"},
		"restarting, rolled back": {inState("m3", tracking.Restarting), rollBack, "1.0.0"},
	} {
		inBubble(t, name, func(t *testing.T) {
			f := newFleet(t, "m1", "m2", "m3")
			backups := make(chan func(), 1)
			f.once(c.at, func() { backups <- f.backup() })
			f.start("m1", StartOptions{})
			run := f.ends().ID
			c.then(f)
			synctest.Wait()
			restarts := len(f.out)
			(<-backups)()
			time.Sleep(time.Minute)
			synctest.Wait()
			r := f.machines["m1"].run()
			if r.ID != run || r.Status != tracking.Failed || r.Reason != "RecordRestored" || !strings.Contains(r.FinalState, run) {
				t.Errorf("run %s is %s %s: %s", r.ID, r.Status, r.Reason, r.FinalState)
			}
			if s, err := f.at("m2").Status(f.ctx); err != nil || slices.Contains(s.Actions, "retry") {
				t.Errorf("offers %v: %v", s.Actions, err)
			}
			if strings.Count(f.versions(), c.runs) != 3 || len(f.out) != restarts {
				t.Errorf("%s, after the restarts of %v", f.versions(), f.out)
			}
			// The next run is not taken for one that came back.
			stage(t, f.at("m1"), "1.2.0")
			if _, err := f.at("m1").Start(f.ctx, StartOptions{}); err != nil {
				t.Fatal(err)
			}
			if r := f.ends(); r.Status != tracking.Finished {
				t.Error(r.FinalState)
			}
		})
	}
}

// A member that has missed the end of its run knows it by the run that has taken its place.
func TestRestoredRunWasReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := swapped(t)
		working := m.run()
		m.setRun(tracking.Run{ID: "LATER", Status: tracking.Failed})
		p := m.boot()
		synctest.Wait()
		p.dies()
		m.setRun(working)
		if r := m.live(); r.Reason != "RecordRestored" {
			t.Errorf("%s %s: %s", r.Status, r.Reason, r.FinalState)
		}
	})
}
