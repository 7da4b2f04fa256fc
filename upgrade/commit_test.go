package upgrade_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// keeps reports whether m has a previous binary.
func keeps(m *Machine) bool {
	_, err := os.Lstat(filepath.Join(filepath.Dir(m.Path), ".kvd.previous"))
	return err == nil
}

// A commit deletes the previous binary on every member, including one that returns later, and calls each Committed hook
// until it succeeds.
func TestClusterCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		var notified, deaf atomic.Int64
		for _, m := range f.Machines {
			m.Edit = func(c *Config) {
				c.Committed = func(context.Context) error {
					if keeps(m) {
						t.Errorf("%s is told, and its previous program is still there", m.ID)
					}
					if m.ID == "m2" && deaf.Add(1) == 1 {
						return errors.New("busy")
					}
					notified.Add(1)
					return nil
				}
			}
			f.At(m.ID).Kill(ErrKilled) // so that it takes the new configuration
		}
		time.Sleep(5 * time.Second)
		f.Start("m1", StartOptions{})
		if r := f.Ends(); r.Status != tracking.Finished {
			t.Fatalf("ended %s: %s", r.Status, r.FinalState)
		}
		synctest.Wait()
		down := f.Machines["m3"]
		f.Away = 2 * time.Minute
		f.At("m3").Kill(ErrKilled)
		synctest.Wait()
		if err := f.At("m1").Commit(t.Context(), api.CommitOptions{By: "jane"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if keeps(f.Machines["m1"]) || keeps(f.Machines["m2"]) || !keeps(down) || notified.Load() != 2 || deaf.Load() != 2 {
			t.Errorf("told %d, m2 asked %d times; m1 keeps: %v", notified.Load(), deaf.Load(), keeps(f.Machines["m1"]))
		}
		time.Sleep(15 * time.Minute)
		if keeps(down) || notified.Load() != 3 {
			t.Errorf("m3 is back, and keeps: %v; told %d", keeps(down), notified.Load())
		}
		f.TranscriptHas("run.committed", "committed by jane: 1.1.0 stays, 1.0.0 is removed from all members")
		s, err := f.At("m2").Status(t.Context())
		if err != nil || s.Run.CommittedAt == nil || s.Run.CommittedBy != "jane" || strings.Join(s.Actions, " ") != "unstage" {
			t.Errorf("%+v, %v", s.Run, err)
		}
		for _, m := range s.Members {
			if m.Previous != nil {
				t.Errorf("%s says that it keeps %s", m.ID, *m.Previous)
			}
		}
		if err := f.At("m2").Commit(t.Context(), api.CommitOptions{}); err != nil {
			t.Errorf("again: %v", err)
		}
		_, err = f.At("m2").Rollback(t.Context(), api.RollbackOptions{})
		RefusedFor(t, err, "Committed")
		if err := f.At("m1").Unstage(t.Context(), api.UnstageOptions{}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		_, err = f.At("m2").Rollback(t.Context(), api.RollbackOptions{})
		RefusedFor(t, err, "Committed")
		if err := f.At("m2").Commit(t.Context(), api.CommitOptions{}); err != nil {
			t.Errorf("again, after it was removed: %v", err)
		}
		// The next upgrade can be rolled back again.
		synctest.Wait()
		f.Away = time.Second
		Stage(t, f.At("m1"), "1.2.0")
		if _, err := f.At("m1").Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished || !r.Committed.IsZero() || !keeps(down) {
			t.Errorf("%s, committed %v, m3 keeps: %v", r.Status, r.Committed, keeps(down))
		}
	})
}

func TestClusterCommitRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		RefusedFor(t, f.At("m1").Commit(t.Context(), api.CommitOptions{}), "NothingToCommit")
		Stage(t, f.At("m1"), "1.1.0")
		RefusedFor(t, f.At("m1").Commit(t.Context(), api.CommitOptions{}), "NotFinished")
		if _, err := f.At("m1").Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		RefusedFor(t, f.At("m1").Commit(t.Context(), api.CommitOptions{}), "NotFinished")
		f.Ends()
		// A member has joined since, with the old binary.
		f.Sim.Add(cluster.Member{ID: "m4", Addr: "http://m4", Voter: true})
		f.Add("m4")
		time.Sleep(time.Minute)
		if no := RefusedFor(t, f.At("m1").Commit(t.Context(), api.CommitOptions{}), "NotFinished"); no.Member != "m4" {
			t.Errorf("%+v", no)
		}
		f.Sim.Remove("m4")
		// If the run was removed from the record, all members must respond.
		if err := f.At("m1").Unstage(t.Context(), api.UnstageOptions{}); err != nil {
			t.Fatal(err)
		}
		f.Sim.SetHealthy("m3", false)
		if no := RefusedFor(t, f.At("m1").Commit(t.Context(), api.CommitOptions{}), "NotFinished"); no.Member != "m3" {
			t.Errorf("%+v", no)
		}
		f.Sim.SetHealthy("m3", true)
		if err := f.At("m2").Commit(t.Context(), api.CommitOptions{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		for id, m := range f.Machines {
			if id != "m4" && keeps(m) {
				t.Errorf("%s keeps the program from before", id)
			}
		}
	})
}

// A process that dies anywhere in a commit leaves the rest to the next one.
func TestCommitKilledAnywhere(t *testing.T) {
	for _, broken := range []string{"forget", "journal", "hook"} {
		t.Run(broken, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := Upgraded(t, "m1")
				m := f.Machines["m1"]
				var notified, died atomic.Int64
				dies := func() { died.Add(1); f.At("m1").Kill(ErrKilled) }
				m.Edit = func(c *Config) {
					c.Committed = func(context.Context) error { notified.Add(1); return nil }
					if died.Load() > 0 {
						return
					}
					if broken != "hook" {
						c.Replacer = dying{&Executable{Program: c.Started.Program}, dies, broken == "forget"}
					}
					c.Committed = func(context.Context) error { dies(); return ErrKilled }
				}
				f.At("m1").Kill(ErrKilled) // the next process has those hooks
				f.Rest()
				p := f.At("m1")
				if err := p.Commit(t.Context(), api.CommitOptions{}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				if keeps(m) || notified.Load() != 1 || died.Load() != 1 {
					t.Errorf("keeps: %v, told %d times, died %d times", keeps(m), notified.Load(), died.Load())
				}
				if got := f.At("m1").Binaries.PreviousVersion(); got != "" {
					t.Errorf("the journal says that it keeps %s", got)
				}
			})
		})
	}
}

// dying ends the process at Forget, before it happens or after.
type dying struct {
	Replacer
	dies   func()
	before bool
}

func (d dying) Forget(ctx context.Context) error {
	if d.before {
		d.dies()
		return ErrKilled
	}
	err := d.Replacer.Forget(ctx)
	d.dies()
	return errors.Join(err, ErrKilled)
}
