package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func TestClusterRollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		up := f.Machines["m1"].Run()
		leader := f.Leader()
		id, err := f.At("m2").Rollback(t.Context(), api.RollbackOptions{By: "jane"})
		if err != nil {
			t.Fatal(err)
		}
		r := f.Ends()
		t.Logf("\n%s", f.Machines["m1"].Transcript())
		if r.Status != tracking.Finished || r.ID != id || r.Kind != tracking.KindRollback || r.RollbackOf != up.ID || r.From != "1.1.0" {
			t.Fatalf("%+v", r)
		}
		if want := "finished: kvd 1.0.0 on m1 m2 m3 in "; !strings.HasPrefix(r.FinalState, want) || !strings.HasSuffix(r.FinalState, "(rolled back from 1.1.0)") {
			t.Errorf("final state %q", r.FinalState)
		}
		if got := f.Versions(); got != "m1 1.0.0, m2 1.0.0, m3 1.0.0" {
			t.Error(got)
		}
		if f.Out[2] != leader {
			t.Errorf("went away in the order %s, and %s led", f.Out, leader)
		}
		if again, err := f.At("m3").Rollback(t.Context(), api.RollbackOptions{}); again != id || err != nil {
			t.Errorf("again: %s, %v", again, err)
		}
		s, err := f.At("m1").Status(t.Context())
		if err != nil || s.Run.Kind != "rollback" || *s.Run.RollbackOf != up.ID || s.Run.From != "1.1.0" || s.Run.To != "1.0.0" || strings.Join(s.Actions, " ") != "commit unstage" {
			t.Errorf("%+v %v, %v", s.Run, s.Actions, err)
		}
		for _, m := range s.Members {
			if m.Previous == nil || *m.Previous != "1.1.0" || m.State != "done" {
				t.Errorf("%+v", m)
			}
		}
		synctest.Wait() // each member prunes its kept binaries
		for id, m := range f.Machines {
			if left := m.ExtraFiles(); len(left) > 0 {
				t.Errorf("left over at %s: %v", id, left)
			}
		}
		// After its commit, a rollback is neither started again nor reported as started.
		f.Must(f.At("m2").Commit(t.Context(), api.CommitOptions{}))
		_, err = f.At("m1").Rollback(t.Context(), api.RollbackOptions{})
		RefusedFor(t, err, "Committed")
	})
}

// An upgrade can be rolled back after its run was removed. So can that rollback, if the version is named.
func TestClusterRollbackOfWhatWasRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		up := f.Machines["m1"].Run()
		for _, want := range []string{"1.0.0", "1.1.0"} {
			if err := f.At("m1").Unstage(t.Context(), api.UnstageOptions{}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if _, err := f.At("m3").Rollback(t.Context(), api.RollbackOptions{To: want}); err != nil {
				t.Fatal(err)
			}
			r := f.Ends()
			if got := f.Versions(); r.Status != tracking.Finished || got != fmt.Sprintf("m1 %s, m2 %[1]s, m3 %[1]s", want) {
				t.Fatalf("%s, %s: %s", got, r.Status, r.FinalState)
			}
			if want == "1.0.0" && r.RollbackOf != up.ID {
				t.Errorf("undoes %q, not %q", r.RollbackOf, up.ID)
			}
		}
	})
}

// An archive that was staged and removed in between changes nothing.
func TestClusterRollbackPastWhatNeverBegan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		Stage(t, f.At("m1"), "1.2.0")
		if err := f.At("m1").Unstage(t.Context(), api.UnstageOptions{}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if _, err := f.At("m1").Rollback(t.Context(), api.RollbackOptions{}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished || f.Versions() != "m1 1.0.0, m2 1.0.0, m3 1.0.0" {
			t.Errorf("%s, %s: %s", f.Versions(), r.Status, r.FinalState)
		}
	})
}

// If one member was rolled back manually, a rollback moves the others to the same version.
func TestClusterRollbackAfterManualDowngrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		f.Machines["m2"].Put("1.0.0")
		f.At("m2").Kill(ErrKilled)
		time.Sleep(5 * time.Second)
		s, err := f.At("m1").Status(t.Context())
		if err != nil || s.Run.BackTo == nil || *s.Run.BackTo != "1.0.0" {
			t.Errorf("the status says back to %v, %v", s.Run.BackTo, err)
		}
		if _, err := f.At("m1").Rollback(t.Context(), api.RollbackOptions{}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished || f.Versions() != "m1 1.0.0, m2 1.0.0, m3 1.0.0" {
			t.Errorf("%s, %s: %s", f.Versions(), r.Status, r.FinalState)
		}
	})
}

// badOn3 makes 1.2.0 permanently unhealthy on m3.
func badOn3(f *Cluster) {
	f.Machines["m3"].Edit = func(c *Config) {
		c.ConfirmTimeout = 2 * time.Minute // simulated time is not free: all members poll meanwhile
		c.Ready = func(context.Context) error {
			if c.Started.Identity.Version == "1.2.0" {
				return errors.New("the port is taken")
			}
			return nil
		}
	}
}

// failed12 returns a cluster whose upgrade from 1.1.0 to 1.2.0 failed on m3: m2 runs 1.2.0, m3 has rolled back, and m1
// is untouched and still keeps 1.0.0.
func failed12(t *testing.T) *Cluster {
	t.Helper()
	f := Upgraded(t, "m1", "m2", "m3")
	f.Sim.Lead("m1")
	badOn3(f)
	f.At("m3").Kill(ErrKilled) // so that it takes the new configuration
	time.Sleep(5 * time.Second)
	Stage(t, f.At("m1"), "1.2.0")
	if _, err := f.At("m1").Start(t.Context(), StartOptions{}); err != nil {
		t.Fatal(err)
	}
	r := f.Ends()
	if got := f.Versions(); r.Status != tracking.Failed || got != "m1 1.1.0, m2 1.2.0, m3 1.1.0" {
		t.Fatalf("%s, %s: %s", got, r.Status, r.FinalState)
	}
	synctest.Wait()
	return f
}

// After a failed run, only the members that it upgraded roll back. None returns to a binary from an earlier run.
func TestClusterRollbackAfterFailed(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, at := range []string{"m1", "m2", "m3"} {
		t.Run("asked at "+at, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := failed12(t)
				f.Out = nil
				if _, err := f.At(at).Rollback(t.Context(), api.RollbackOptions{}); err != nil {
					t.Fatal(err)
				}
				r := f.Ends()
				if got := f.Versions(); r.Status != tracking.Finished || got != "m1 1.1.0, m2 1.1.0, m3 1.1.0" {
					t.Fatalf("%s, %s: %s", got, r.Status, r.FinalState)
				}
				if fmt.Sprint(f.Out) != "[m2]" {
					t.Errorf("%s went away", f.Out)
				}
				if r.Archive.Version != "1.1.0" || r.From != "1.2.0" {
					t.Errorf("from %s to %s", r.From, r.Archive.Version)
				}
			})
		})
	}
	t.Run("cancelled and removed", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := failed12(t)
			if err := f.At("m1").Unstage(t.Context(), api.UnstageOptions{}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if _, err := f.At("m1").Rollback(t.Context(), api.RollbackOptions{}); err != nil {
				t.Fatal(err)
			}
			if r := f.Ends(); r.Status != tracking.Finished || f.Versions() != "m1 1.1.0, m2 1.1.0, m3 1.1.0" {
				t.Fatalf("%s, %s: %s", f.Versions(), r.Status, r.FinalState)
			}
		})
	})
}

// The retry of a failed rollback undoes the same upgrade.
func TestClusterRollbackFailsAndRetries(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, again := range []string{"retry", "rollback"} {
		t.Run(again, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := Upgraded(t, "m1", "m2", "m3")
				up := f.Machines["m1"].Run()
				var once sync.Once
				refuse := errors.New("no such device")
				m3 := f.At("m3")
				restart := m3.Config.Restart.Restart
				m3.Config.Restart.Restart = func(ctx context.Context, path string) (err error) {
					once.Do(func() { err = refuse })
					if err == nil {
						err = restart(ctx, path)
					}
					return err
				}
				f.Sim.Lead("m1")
				if _, err := f.At("m1").Rollback(t.Context(), api.RollbackOptions{}); err != nil {
					t.Fatal(err)
				}
				r := f.Ends()
				if got := f.Versions(); r.Status != tracking.Failed || r.Reason != "RestartFailed" ||
					got != "m1 1.1.0, m2 1.0.0, m3 1.1.0" {
					t.Fatalf("%s, %s %s: %s", got, r.Status, r.Reason, r.FinalState)
				}
				_, err := f.At("m2").Start(t.Context(), StartOptions{})
				RefusedFor(t, err, "RunFailed")
				var id string
				if again == "retry" {
					id, err = f.At("m2").Retry(t.Context(), api.RetryOptions{})
				} else {
					id, err = f.At("m2").Rollback(t.Context(), api.RollbackOptions{})
				}
				if err != nil {
					t.Fatal(err)
				}
				now := f.Ends()
				if got := f.Versions(); now.Status != tracking.Finished || got != "m1 1.0.0, m2 1.0.0, m3 1.0.0" {
					t.Fatalf("%s, %s: %s", got, now.Status, now.FinalState)
				}
				if now.ID != id || now.RetryOf != r.ID || now.RollbackOf != up.ID || now.From != "1.1.0" || now.Kind != tracking.KindRollback {
					t.Errorf("%+v", now)
				}
			})
		})
	}
}

// The restored binary is on trial too. If it fails, the newer binary is reinstalled.
func TestRollbackOnTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1")
		var broken atomic.Bool
		f.Machines["m1"].Edit = func(c *Config) {
			c.Ready = func(context.Context) error {
				if broken.Load() && c.Started.Identity.Version == "1.0.0" {
					return errors.New("cannot open its database")
				}
				return nil
			}
		}
		broken.Store(true)
		if _, err := f.At("m1").Rollback(t.Context(), api.RollbackOptions{}); err != nil {
			t.Fatal(err)
		}
		r := f.Ends()
		if r.Status != tracking.Failed || r.Reason != "PutBack" || f.Versions() != "m1 1.1.0" ||
			!strings.Contains(r.FinalState, "cannot open its database") {
			t.Errorf("%s, %s %s: %s", f.Versions(), r.Status, r.Reason, r.FinalState)
		}
	})
}
