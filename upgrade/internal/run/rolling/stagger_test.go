package rolling_test

import (
	"context"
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

const stagger = 6 * time.Minute

// beginStaggered begins a rolling restart with a stagger, and returns once that has made it wait.
func beginStaggered(f *Cluster) {
	f.T.Helper()
	_, err := f.At("m1").Restart(f.Ctx, api.RestartOptions{Stagger: stagger})
	f.Must(err)

	f.Must(f.At("m1").Until(f.Ctx, func(r runstate.Run) bool {
		return r.Restart.Waiting != nil && r.Restart.Waiting.Reason == reasons.Staggering
	}))
}

func TestStagger(t *testing.T) {
	tiertest.Slow(t)
	for name, halfway := range map[string]func(*Cluster){
		"it leaves time between members, beyond MemberTimeout":  func(*Cluster) {},
		"a new leader continues the wait":                       func(f *Cluster) { f.Sim.Lead("m2") },
		"a crash of the leader neither shortens nor repeats it": func(f *Cluster) { f.At("m1").Dies() },
	} {
		InBubble(t, name, func(t *testing.T) {
			var mu sync.Mutex
			var stops []time.Time
			f, run := three(t, func(c *Config) {
				c.MemberTimeout = time.Minute
				c.Stop = func(context.Context) error {
					mu.Lock()
					defer mu.Unlock()
					stops = append(stops, time.Now())
					return nil
				}
			})

			beginStaggered(f)
			time.Sleep(stagger / 2)
			halfway(f)
			r := ends(t, run, "", "3 of 3")

			for i := 1; i < len(stops); i++ {
				if gap := stops[i].Sub(stops[i-1]); gap < stagger || gap > stagger+time.Minute {
					t.Errorf("%v between restarts %d and %d", gap, i, i+1)
				}
			}
			if took := r.Ended.Sub(r.Started); took > 2*stagger+2*time.Minute {
				t.Errorf("it took %v, so it also waited before the first member or after the last", took)
			}
		})
	}

	InBubble(t, "it does not delay a cancellation", func(t *testing.T) {
		f, run := three(t, nil)
		beginStaggered(f)

		f.Must(f.At("m1").Unstage(f.Ctx, api.UnstageOptions{}))
		if r := run().Restart; r.InProgress() {
			t.Errorf("%+v", r)
		}
	})

	InBubble(t, "it does not delay a rollback", func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		_, err := f.At("m1").Restart(f.Ctx, api.RestartOptions{Stagger: stagger})
		f.Must(err)
		time.Sleep(time.Minute)

		began := time.Now()
		_, err = f.At("m1").Rollback(f.Ctx, api.RollbackOptions{})
		if err != nil || time.Since(began) > 0 {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})

	InBubble(t, "a fleet does not take it for a member that cannot restart", func(t *testing.T) {
		f := NewServers(t, func(_ string, c *Config) { c.MemberTimeout = time.Minute }, "m1", "m2", "m3")
		_, err := f.At("m1").Restart(f.Ctx, api.RestartOptions{Stagger: 5 * time.Minute})
		if err != nil {
			t.Fatal(err)
		}

		if r := ends(t, f.Run, "", "3 of 3"); r.Ended.Sub(r.Started) < 10*time.Minute {
			t.Errorf("it took %v", r.Ended.Sub(r.Started))
		}
	})

	InBubble(t, "a negative one is refused", func(t *testing.T) {
		f, _ := three(t, nil)
		_, err := f.At("m1").Restart(f.Ctx, api.RestartOptions{Stagger: -time.Second})
		wantRefusal(t, err, reasons.BadRequest, "negative")
	})
}
