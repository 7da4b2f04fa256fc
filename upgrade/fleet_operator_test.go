package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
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

// A cancellation in any state leaves each member with one complete binary, reports which, and cleans up everywhere.
func TestClusterCancel(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, member := range []string{"m2", "m1"} {
		for _, state := range []tracking.State{tracking.Granted, tracking.Claimed, tracking.Prepared, tracking.Restarting, tracking.Rejoining, tracking.Accepted} {
			t.Run(member+" "+string(state), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := NewCluster(t, "m1", "m2", "m3")
					removed := make(chan error, 1)
					f.Once(InState(member, state), func() {
						go func() { removed <- f.At("m3").Unstage(t.Context(), api.UnstageOptions{By: "jane"}) }()
						synctest.Wait() // it is on record
					})
					f.Start("m3", StartOptions{})
					if err := <-removed; err != nil {
						t.Fatal(err)
					}
					f.AwaitRemoved()
					time.Sleep(time.Minute)
					synctest.Wait() // a member may be writing its journal at this very instant
					log := f.Machines["m1"].Transcript()
					if got := "Now: " + f.Versions(); !strings.Contains(log, got) {
						t.Errorf("it is %s, and the transcript says\n%s", got, log)
					}
					for id, m := range f.Machines {
						if left := m.Leftovers(); len(left) > 0 {
							t.Errorf("left over at %s: %v", id, left)
						}
					}
				})
			})
		}
	}
}

// A member that never becomes healthy rolls back and fails the run. After a fix, a retry upgrades the remaining
// members.
func TestClusterFailsAndRetries(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		f := NewClusterWith(t, shortTimeout, "m1", "m2", "m3")
		var fixed atomic.Bool
		f.Machines["m3"].Edit = func(c *Config) {
			shortTimeout(c)
			c.Ready = func(context.Context) error {
				if c.Started.UpgradedFrom != "" && !fixed.Load() {
					return errors.New("the port is taken")
				}
				return nil
			}
		}
		f.Start("m1", StartOptions{})
		r := f.Ends()
		if r.Status != tracking.Failed || r.FailedMember != "m3" || r.Reason != "PutBack" || !strings.Contains(r.FinalState, "the port is taken") {
			t.Fatalf("ended %s at %s for %s: %s", r.Status, r.FailedMember, r.Reason, r.FinalState)
		}
		if got := fmt.Sprint(f.Out); got != "[m2 m3]" {
			t.Errorf("%s went away", got)
		}
		fixed.Store(true)
		if _, err := f.At("m2").Retry(t.Context(), api.RetryOptions{By: "jane", Forget: []string{"m2"}}); err == nil ||
			!strings.Contains(err.Error(), "NotGone") {
			t.Errorf("forgetting a member that answers: %v", err)
		}
		if _, err := f.At("m3").Retry(t.Context(), api.RetryOptions{By: "jane"}); err == nil ||
			!strings.Contains(err.Error(), "failed-before") {
			t.Errorf("the program that was put back here is tried again: %v", err)
		}
		id, err := f.At("m2").Retry(t.Context(), api.RetryOptions{By: "jane", Skip: []string{"failed-before"}})
		if err != nil || id == r.ID {
			t.Fatalf("Retry = %q, %v", id, err)
		}
		if r := f.Ends(); r.Status != tracking.Finished {
			t.Fatalf("ended %s: %s", r.Status, r.FinalState)
		}
		if got := fmt.Sprint(f.Out); got != "[m2 m3 m3 m1]" {
			t.Errorf("%s went away", got)
		}
		if failed := f.At("m3").Journal().Failed; len(failed) > 0 {
			t.Errorf("m3 runs what was accepted, and still refuses %+v", failed)
		}
	})
}
