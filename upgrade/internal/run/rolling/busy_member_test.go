package rolling_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// withBusy returns a cluster of three, in which the named members are busy for ever. BusyTimeout is two minutes.
func withBusy(t *testing.T, busy ...string) (*Cluster, func() runstate.Run) {
	return three(t, func(c *Config) {
		c.BusyTimeout = 2 * time.Minute
		if slices.Contains(busy, string(c.Cluster.Self())) {
			c.Busy = func(context.Context) string { return "a backup" }
		}
	})
}

func TestBusyMemberLetsOthersGoFirst(t *testing.T) {
	tiertest.Slow(t)
	InBubble(t, "an idle member is drained, and the busy ones after their BusyTimeout", func(t *testing.T) {
		f, _ := withBusy(t, "m1", "m2")
		began := time.Now()

		var all sync.WaitGroup
		for _, id := range []string{"m1", "m2", "m3"} {
			all.Go(func() {
				err := askToDrain(f.At(id), api.DrainOptions{Follows: "none"}, time.Hour)
				took := time.Since(began)

				earliest, latest := 2*time.Minute, 3*time.Minute
				if id == "m3" {
					earliest, latest = 0, time.Minute
				}
				if err != nil || took < earliest || took > latest {
					t.Errorf("%s after %v: %v", id, took, err)
				}
				f.At(id).Terminate()
			})
			time.Sleep(1100 * time.Millisecond)
		}
		all.Wait()
	})

	InBubble(t, "resume overrules the busy member that waits", func(t *testing.T) {
		f, _ := withBusy(t, "m2")
		wantRefusal(t, askToDrain(f.At("m2"), api.DrainOptions{}, time.Minute), reasons.DrainPending, "a backup")

		f.Must(f.At("m1").Resume(f.Ctx, api.PauseOptions{}))
		wantRefusal(t, f.At("m3").Drain(f.Ctx, api.DrainOptions{}), reasons.DrainPending, "a drain of m2")
		mustDrain(t, f.At("m2"))
	})

	InBubble(t, "a later drain gets its own BusyTimeout", func(t *testing.T) {
		f, _ := withBusy(t, "m2")
		for range 2 {
			wantRefusal(t, askToDrain(f.At("m2"), api.DrainOptions{}, 90*time.Second), reasons.DrainPending, "a backup")
			f.Must(f.At("m2").Drain(f.Ctx, api.DrainOptions{Withdraw: true}))
			time.Sleep(time.Minute)
		}
	})

	InBubble(t, "in a rolling restart, the leader still goes last", func(t *testing.T) {
		f, run := withBusy(t, "m2")
		begin(t, f.At("m1"))
		time.Sleep(time.Minute)
		wantOrder(f, "m3")

		ends(t, run, "", "restarted 3 of 3")
		wantOrder(f, "m3 m2 m1")
	})

	InBubble(t, "two busy members of a rolling restart wait for one BusyTimeout", func(t *testing.T) {
		f, run := withBusy(t, "m2", "m3")
		begin(t, f.At("m1"))

		restart := ends(t, run, "", "restarted 3 of 3")
		if took := restart.Ended.Sub(restart.Started); took < 2*time.Minute || took > 3*time.Minute {
			t.Errorf("it took %v", took)
		}
	})
}
