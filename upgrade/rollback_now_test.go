package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// awaitRollback waits for the end of the rollback run, and fails unless it has finished and all
// members run version.
func awaitRollback(f *Cluster, run, version string) runstate.Run {
	f.T.Helper()
	awaitRunID(f, run)
	r := f.Ends()
	if want := fmt.Sprintf("m1 %s, m2 %[1]s, m3 %[1]s", version); r.Status != tracking.Finished || f.Versions() != want {
		f.T.Fatalf("%s: %s, want %s\n%s", f.Versions(), r.FinalState, want, f.Machines["m1"].Transcript())
	}
	return r
}

// awaitRunID waits until run is on record.
func awaitRunID(f *Cluster, run string) {
	f.T.Helper()
	ctx, cancel := context.WithTimeout(f.Ctx, 3*time.Hour)
	defer cancel()
	for since := tracking.Revision(""); ; {
		if f.Machines["m1"].Run().ID == run {
			return
		}
		_, now, err := f.Record.Wait(ctx, since)
		if err != nil {
			f.T.Fatalf("run %s never began: %v\n%s", run, err, f.Machines["m1"].Transcript())
		}
		since = now
	}
}

// upgradeAndRollBack starts an upgrade to 1.1.0, and requests a rollback on the member at once the run satisfies when.
// It returns the ID that the rollback will have.
func upgradeAndRollBack(f *Cluster, at string, when func(runstate.Run) bool, then func(*Proc)) string {
	f.T.Helper()
	asked := requestRollbackWhen(f, at, when, then)
	f.Start("m1", StartOptions{})
	return <-asked
}

func requestRollbackWhen(f *Cluster, at string, when func(runstate.Run) bool, then func(*Proc)) <-chan string {
	f.T.Helper()
	asked := make(chan string, 1)
	f.Once(when, func() {
		p := f.At(at)
		go func() {
			run, err := p.Rollback(f.T.Context(), api.RollbackOptions{By: "jane", Now: true})
			if err != nil {
				f.T.Error(err)
			}
			asked <- run
			then(p)
		}()
		synctest.Wait() // it is on record
	})
	return asked
}

// A rollback that is requested during an upgrade starts automatically, whichever member got the request, even if that
// member dies.
func TestRollbackNow(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, c := range []struct {
		name  string
		at    string // the member that gets the request
		when  func(runstate.Run) bool
		kills bool // kill that member afterwards
	}{
		{"the leader", "m1", InState("m2", tracking.Restarting), false},
		{"who is next, and dies", "m3", InState("m2", tracking.Rejoining), true},
		{"who is in its turn, and dies", "m3", InState("m3", tracking.Prepared), true},
		{"who runs the new release", "m2", InState("m3", tracking.Accepted), false},
		{"the leader in its turn, and dies", "m1", InState("m1", tracking.Prepared), true},
	} {
		InBubble(t, c.name, func(t *testing.T) {
			f := NewCluster(t, "m1", "m2", "m3")
			run := upgradeAndRollBack(f, c.at, c.when, func(p *Proc) {
				if c.kills {
					p.Kill(ErrKilled)
				}
			})
			r := awaitRollback(f, run, "1.0.0")
			if r.Kind != tracking.KindRollback || r.By != "jane" || r.From != "1.1.0" || !strings.Contains(r.FinalState, "rolled back from 1.1.0") {
				t.Errorf("%+v", r)
			}
			synctest.Wait()
			if again, err := f.At("m2").Rollback(t.Context(), api.RollbackOptions{Now: true}); err != nil || again != run {
				t.Errorf("once more: %s, %v", again, err)
			}
		})
	}
}

// If no member got the new release, the rollback changes nothing, however often it is requested.
func TestRollbackNowOfNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		f.Sim.Lead("m1")
		Stage(t, f.At("m1"), "1.2.0")
		f.Out = nil
		asked := requestRollbackWhen(f, "m3", InState("m2", tracking.Prepared), func(*Proc) {})
		if _, err := f.At("m1").Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		r := awaitRollback(f, <-asked, "1.1.0")
		if r.FinalState != "finished: cancelled before any member was upgraded: all run 1.1.0" || len(f.Out) > 0 {
			t.Errorf("%s went away: %s %s", f.Out, r.Status, r.FinalState)
		}
		s, err := f.At("m2").Status(t.Context())
		if err != nil || s.Progress.Skipped != 3 || deref(s.Phase) != "untouched" || deref(s.Run.Result) != "finished" {
			t.Errorf("%v: %+v, phase %s, %s", err, s.Progress, deref(s.Phase), deref(s.Run.Result))
		}
		if again, err := f.At("m3").Rollback(t.Context(), api.RollbackOptions{Now: true}); err != nil || again != r.ID {
			t.Errorf("once more: %s, %v", again, err)
		}
	})
}

// If the upgrade was cancelled while the request was in flight, the rollback must not undo an earlier upgrade.
func TestRollbackNowAfterCancel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		f.Sim.Lead("m1")
		Stage(t, f.At("m1"), "1.2.0")
		f.Once(InState("m2", tracking.Claimed), func() {
			go func() { _ = f.At("m1").Unstage(t.Context(), api.UnstageOptions{}) }()
			synctest.Wait()
		})
		id, err := f.At("m1").Start(t.Context(), StartOptions{})
		if err != nil {
			t.Fatal(err)
		}
		f.AwaitRemoved()
		synctest.Wait()
		run, err := f.At("m3").Rollback(t.Context(), api.RollbackOptions{Now: true})
		time.Sleep(time.Minute)
		if r := f.Machines["m1"].Run(); err != nil || run != id || r.ID != id || f.Versions() != "m1 1.1.0, m2 1.1.0, m3 1.1.0" {
			t.Errorf("%s, %v: %s: %s", run, err, f.Versions(), r.FinalState)
		}
	})
}

// During an upgrade, a rollback without Now is refused with advice. After the upgrade, Now makes no difference.
func TestRollbackNowOrNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		f.Once(InState("m2", tracking.Rejoining), func() {
			_, err := f.At("m3").Rollback(t.Context(), api.RollbackOptions{})
			if no := WantRefusal(t, err, Conflict, "RunInProgress"); !strings.Contains(no.Remedy, "rollback --now") {
				t.Errorf("%+v", no)
			}
		})
		f.Start("m1", StartOptions{})
		f.Ends()
		synctest.Wait()
		run, err := f.At("m3").Rollback(t.Context(), api.RollbackOptions{Now: true})
		if err != nil {
			t.Fatal(err)
		}
		awaitRollback(f, run, "1.0.0")
	})
}

// A run that fails during its cancellation is still rolled back, even if it is unstaged right after the failure.
func TestRollbackNowAfterFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		f.Machines["m3"].Edit = func(c *Config) {
			c.ConfirmTimeout = time.Minute
			if c.Started.Identity.Version == "1.1.0" { // it cannot even report its restart
				c.Tracking = trackingtest.Faulty(c.Tracking, func(op, _ string) (bool, error) {
					if op == trackingtest.OpSwap {
						return false, errors.New("read-only")
					}
					return true, nil
				})
			}
		}
		f.At("m3").Kill(ErrKilled)
		f.Rest()
		reason := ""
		run := upgradeAndRollBack(f, "m1", InState("m3", tracking.Restarting), func(*Proc) {
			f.Once(func(r runstate.Run) bool { return r.Status == tracking.Failed }, func() {
				reason = f.Machines["m1"].Run().Reason
				go func() { _ = f.At("m2").Unstage(t.Context(), api.UnstageOptions{By: "joe"}) }()
				synctest.Wait()
			})
		})
		awaitRollback(f, run, "1.0.0")
		if reason != "PutBack" {
			t.Errorf("the upgrade ended with %q", reason)
		}
	})
}

// While a rollback is pending, other requests are refused with that reason.
func TestBeginWhileRollbackIsPending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		run := upgradeAndRollBack(f, "m1", InState("m2", tracking.Restarting), func(p *Proc) {
			_, err := p.Start(t.Context(), StartOptions{})
			_, err2 := p.Stage(t.Context(), strings.NewReader("something else"), api.StageOptions{Size: -1})
			for _, err := range []error{err, err2, p.Pause(t.Context(), api.PauseOptions{})} {
				if no := WantRefusal(t, err, Conflict, "Cancelling"); !strings.Contains(no.Message,
					"being cancelled by jane; then all roll back to 1.0.0 by jane") {
					t.Errorf("%+v", no)
				}
			}
			s, err := f.At("m3").Status(t.Context())
			if b := s.Run.GoesBack; err != nil || b == nil || b.To != "1.0.0" || b.Run == "" || deref(s.Phase) != "cancelling" {
				t.Errorf("%v: %+v", err, s.Run)
			}
		})
		awaitRollback(f, run, "1.0.0")
	})
}

// The run names a member that cannot roll back, and does not retry forever.
func TestRollbackNowRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		run := upgradeAndRollBack(f, "m1", InState("m3", tracking.Restarting), func(*Proc) {
			if err := f.At("m2").EditJournal(func(j *journal.Journal) { *j = j.WithoutTarget() }); err != nil {
				t.Error(err)
			}
			for _, name := range f.Machines["m2"].ExtraFiles() {
				if name == ".kvd.previous" || strings.HasPrefix(name, ".kvd.kept.") {
					f.Machines["m2"].ReplaceFile(name, "")
				}
			}
		})
		awaitRunID(f, run)
		r := f.Ends()
		if r.Reason != "NoPrevious" || r.FailedMember != "m2" || !strings.Contains(r.FinalState, "Next: stage a fixed release") {
			t.Errorf("%s", r.FinalState)
		}
		synctest.Wait()
		before := f.Machines["m1"].Run().Rev
		time.Sleep(10 * time.Minute)
		if now := f.Machines["m1"].Run().Rev; now != before {
			t.Errorf("%d steps after the end", now-before)
		}
	})
}

// Now also works on a standalone server.
func TestRollbackNowStandalone(t *testing.T) {
	for state, want := range map[tracking.State]string{
		tracking.Prepared:  "cancelled before the server was upgraded: it runs 1.0.0",
		tracking.Rejoining: "rolled back from 1.1.0",
	} {
		InBubble(t, string(state), func(t *testing.T) {
			f := NewCluster(t, "m1")
			run := upgradeAndRollBack(f, "m1", InState("m1", state), func(*Proc) {})
			awaitRunID(f, run)
			if r := f.Ends(); r.Status != tracking.Finished || !strings.Contains(r.FinalState, want) || f.Versions() != "m1 1.0.0" {
				t.Errorf("%s: %s", f.Versions(), r.FinalState)
			}
		})
	}
}
