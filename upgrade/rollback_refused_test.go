package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A run that installed nothing leaves nothing to roll back.
func TestRollbackOfNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1")
		_, err := f.At("m1").Rollback(t.Context(), api.RollbackOptions{})
		RefusedFor(t, err, "NoPrevious")
		f.Machines["m1"].Edit = func(c *Config) {
			c.Ready = func(context.Context) error {
				if c.Started.Identity.Version != "1.0.0" {
					return errors.New("the port is taken")
				}
				return nil
			}
		}
		f.Start("m1", StartOptions{})
		if r := f.Ends(); r.Status != tracking.Failed {
			t.Fatalf("ended %s: %s", r.Status, r.FinalState)
		}
		synctest.Wait()
		_, err = f.At("m1").Rollback(t.Context(), api.RollbackOptions{})
		RefusedFor(t, err, "PreviousIsRunning") // it was rolled back
	})
}

// If all members have rolled back automatically, they run one version and there is nothing to commit.
func TestCommitAfterAutoRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		f := NewClusterWith(t, func(c *Config) {
			shortTimeout(c)
			UnreadyAs(c, "1.1.0", "the port is taken")
		}, "m1", "m2", "m3")
		f.Start("m1", StartOptions{})
		if r := f.Ends(); r.Status != tracking.Failed || r.Reason != "PutBack" {
			t.Fatalf("ended %s: %s", r.Status, r.FinalState)
		}
		synctest.Wait()
		no := RefusedFor(t, f.At("m1").Commit(t.Context(), api.CommitOptions{}), "NotFinished")
		if !strings.HasSuffix(no.Message, "failed, and all members run 1.0.0; there is nothing to commit") || !strings.Contains(no.Remedy, "unstage") {
			t.Errorf("%s; %s", no.Message, no.Remedy)
		}
		f.Sim.SetHealthy("m2", false)
		if no := RefusedFor(t, f.At("m1").Commit(t.Context(), api.CommitOptions{}),
			"NotFinished"); strings.Contains(no.Message, "all members run 1.0.0") {
			t.Errorf("m2 does not answer: %s", no.Message)
		}
	})
}

// An obstacle to a member's rollback is found before anything is written, whichever member gets the request.
func TestClusterRollbackRefused(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, c := range []struct {
		reason string
		spoil  func(f *Cluster, m *Machine)
		cause  string // the application's error
	}{
		{"NoPrevious", func(f *Cluster, m *Machine) { m.ReplaceFile(".kvd.previous", "") }, ""},
		{"PreviousIsRunning", func(f *Cluster, m *Machine) { m.ReplaceFile(".kvd.previous", Script("1.1.0")) }, ""},
		{"PreviousChanged", func(f *Cluster, m *Machine) { m.ReplaceFile(".kvd.previous", Script("1.3.0")) }, ""},
		{"DataNotReadable", func(f *Cluster, m *Machine) {
			if err := f.At(m.ID).Config.Started.NoWayBack(f.Ctx); err != nil {
				f.T.Fatal(err)
			}
		}, ""},
		{"DataNotReadable", func(f *Cluster, m *Machine) {
			m.Edit = func(c *Config) {
				c.Readable = func(_ context.Context, version string) error {
					return fmt.Errorf("%s knows nothing of tables", version)
				}
			}
			f.At(m.ID).Dies()
			f.Rest()
		}, "1.0.0 knows nothing of tables"},
	} {
		for _, at := range []string{"m2", "m3"} {
			t.Run(c.reason+" at "+at, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := Upgraded(t, "m1", "m2", "m3")
					before := f.Machines["m1"].Run()
					c.spoil(f, f.Machines["m3"])
					_, err := f.At(at).Rollback(t.Context(), api.RollbackOptions{})
					no := RefusedFor(t, err, c.reason)
					if no.Kind != NotReady || no.Member != "m3" || c.cause != "" && strings.Count(no.Error(), c.cause) != 1 {
						t.Errorf("%+v", no)
					}
					if r := f.Machines["m1"].Run(); r.Rev != before.Rev {
						t.Errorf("something was written: %s", f.Machines["m1"].Transcript())
					}
				})
			})
		}
	}
}

func TestClusterRollbackPausedAndCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		f.Sim.Lead("m1")
		f.Once(InState("m2", tracking.Claimed), func() {
			if err := f.At("m3").Pause(t.Context(), api.PauseOptions{}); err != nil {
				t.Error(err)
			}
		})
		if _, err := f.At("m3").Rollback(t.Context(), api.RollbackOptions{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		_, err := f.At("m1").Start(t.Context(), StartOptions{})
		RefusedFor(t, err, "RunInProgress")
		err = f.At("m1").Commit(t.Context(), api.CommitOptions{})
		RefusedFor(t, err, "NotFinished")
		if _, err := f.At("m1").Stage(t.Context(), strings.NewReader(string(Packed(t, "1.2.0"))),
			api.StageOptions{Size: -1}); err == nil || !strings.Contains(err.Error(), "rolling back to") {
			t.Errorf("stage: %v", err)
		}
		if err := f.At("m1").Unstage(t.Context(), api.UnstageOptions{}); err != nil {
			t.Fatal(err)
		}
		f.AwaitRemoved()
		if got := f.Versions(); got != "m1 1.1.0, m2 1.0.0, m3 1.1.0" {
			t.Fatal(got)
		}
		// With two versions running, a commit is refused. Another rollback that names the newer version undoes the
		// cancelled one.
		err = f.At("m1").Commit(t.Context(), api.CommitOptions{})
		RefusedFor(t, err, "NotFinished")
		if _, err := f.At("m2").Rollback(t.Context(), api.RollbackOptions{To: "1.1.0"}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished || f.Versions() != "m1 1.1.0, m2 1.1.0, m3 1.1.0" {
			t.Errorf("%s, %s: %s", f.Versions(), r.Status, r.FinalState)
		}
	})
}
