package turn_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// backup returns a function that restores the record to its current state.
func backup(f *Cluster) (restore func()) {
	keys := []string{tracking.KeyPlan, tracking.KeyHistory}
	for id := range f.Machines {
		keys = append(keys, tracking.MemberKey(id))
	}
	keys = append(keys, tracking.KeyRun)
	values := map[string][]byte{}
	for _, key := range keys {
		values[key], _, _ = f.Record.Load(f.Ctx, key)
	}
	return func() {
		f.T.Helper()
		for _, key := range keys {
			for done := false; !done && f.Ctx.Err() == nil; { // a member may write in between
				_, rev, _ := f.Record.Load(f.Ctx, key)
				_, err := f.Record.Swap(f.Ctx, key, rev, values[key])
				done = err == nil
			}
		}
	}
}

// A run that a restored backup brings back does not continue, whatever its state and its later outcome.
func TestRestoredRunIsEnded(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	rollBack := func(f *Cluster) {
		if _, err := f.At("m1").Rollback(f.Ctx, RollbackOptions{}); err != nil {
			f.T.Fatal(err)
		}
		f.Ends()
	}
	for name, c := range map[string]struct {
		at   func(tracking.Run) bool
		then func(*Cluster)
		runs string
	}{
		"staged, finished":        {func(r tracking.Run) bool { return r.Status == tracking.Staged }, func(*Cluster) {}, "1.1.0"},
		"granted, finished":       {InState("m3", tracking.Granted), func(*Cluster) {}, "1.1.0"},
		"granted, rolled back":    {InState("m2", tracking.Granted), rollBack, "1.0.0"},
		"restarting, rolled back": {InState("m3", tracking.Restarting), rollBack, "1.0.0"},
	} {
		InBubble(t, name, func(t *testing.T) {
			f := NewCluster(t, "m1", "m2", "m3")
			backups := make(chan func(), 1)
			f.Once(c.at, func() { backups <- backup(f) })
			f.Start("m1", StartOptions{})
			run := f.Ends().ID
			c.then(f)
			synctest.Wait()
			restarts := len(f.Out)
			(<-backups)()
			time.Sleep(time.Minute)
			synctest.Wait()
			r := f.Machines["m1"].Run()
			if r.ID != run || r.Status != tracking.Failed || r.Reason != "RecordRestored" || !strings.Contains(r.FinalState, run) {
				t.Errorf("run %s is %s %s: %s", r.ID, r.Status, r.Reason, r.FinalState)
			}
			if s, err := f.At("m2").Status(f.Ctx); err != nil || slices.Contains(s.Actions, "retry") {
				t.Errorf("offers %v: %v", s.Actions, err)
			}
			if strings.Count(f.Versions(), c.runs) != 3 || len(f.Out) != restarts {
				t.Errorf("%s, after the restarts of %v", f.Versions(), f.Out)
			}
			// The next run is not mistaken for a restored one.
			Stage(t, f.At("m1"), "1.2.0")
			if _, err := f.At("m1").Start(f.Ctx, StartOptions{}); err != nil {
				t.Fatal(err)
			}
			if r := f.Ends(); r.Status != tracking.Finished {
				t.Error(r.FinalState)
			}
		})
	}
}

// A member that missed the end of its run infers it from the run that replaced it.
func TestRestoredRunWasReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		working := m.Run()
		setRun(m, tracking.Run{ID: "LATER", Status: tracking.Failed})
		p := m.Boot()
		synctest.Wait()
		p.Dies()
		setRun(m, working)
		if r := m.RunToEnd(); r.Reason != "RecordRestored" {
			t.Errorf("%s %s: %s", r.Status, r.Reason, r.FinalState)
		}
	})
}
