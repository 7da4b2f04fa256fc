package upgrade_test

import (
	"context"
	"fmt"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A skewedStore is the record as seen by a member whose clock is ahead. It shifts timestamps on reads and writes.
type skewedStore struct {
	tracking.Store
	ahead *atomic.Int64 // time.Duration
}

var stamp = regexp.MustCompile(`"\d{4}-\d\d-\d\dT[\d:.]+Z"`)

func shifted(value []byte, by time.Duration) []byte {
	return stamp.ReplaceAllFunc(value, func(s []byte) []byte {
		at, err := time.Parse(`"`+time.RFC3339Nano+`"`, string(s))
		if err != nil || at.IsZero() {
			return s
		}
		return []byte(at.Add(by).Format(`"` + time.RFC3339Nano + `"`))
	})
}

func (c skewedStore) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	value, rev, err := c.Store.Load(ctx, key)
	return shifted(value, -time.Duration(c.ahead.Load())), rev, err
}

func (c skewedStore) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	return c.Store.Swap(ctx, key, old, shifted(value, time.Duration(c.ahead.Load())))
}

// clocks gives each member of f a clock, which shows the true time at first.
func clocks(f *Cluster) map[string]*atomic.Int64 {
	all := map[string]*atomic.Int64{}
	for id, m := range f.Machines {
		ahead := &atomic.Int64{}
		all[id] = ahead
		m.Edit = func(c *Config) {
			c.Tracking, c.MemberTimeout = skewedStore{c.Tracking, ahead}, 20*time.Minute
		}
		f.At(id).Kill(ErrKilled) // so that it takes the new configuration
	}
	settles(f)
	return all
}

// settles waits until all members are back; m1 leads then.
func settles(f *Cluster) {
	time.Sleep(5 * time.Second)
	f.Sim.Lead("m1")
}

// A one-hour clock jump on the leader or its successor neither fails nor delays a run, because limits use elapsed time.
func TestClocksJump(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	states := []tracking.State{tracking.Prepared, tracking.Rejoining}
	if tiertest.Runs(t, tiertest.Proof) {
		states = append(states, tracking.Granted, tracking.Claimed, tracking.Restarting, tracking.Accepted)
	}
	for _, by := range []time.Duration{time.Hour, -time.Hour} {
		ends := func(t *testing.T, f *Cluster, within time.Duration) {
			t.Helper()
			began := time.Now()
			r := f.Ends()
			if got := f.Versions(); r.Status != tracking.Finished || got != "m1 1.1.0, m2 1.1.0, m3 1.1.0" {
				t.Errorf("ended %s: %s, with %s\n%s", r.Status, r.FinalState, got, f.Machines["m1"].Transcript())
			}
			if took := time.Since(began); took > within {
				t.Errorf("took %v\n%s", took, f.Machines["m1"].Transcript())
			}
		}
		InBubble(t, fmt.Sprintf("it differs by %v from that of the member that is asked", by), func(t *testing.T) {
			f := NewCluster(t, "m1", "m2", "m3")
			clocks(f)["m1"].Store(int64(by))
			f.Start("m3", StartOptions{})
			ends(t, f, time.Minute)
		})
		for _, state := range states {
			for _, dies := range []bool{false, true} {
				name := fmt.Sprintf("set by %v while m2 is %s", by, state)
				if dies {
					name = fmt.Sprintf("the leader dies while m2 is %s, and the clocks of the others differ by %v", state, by)
				}
				InBubble(t, name, func(t *testing.T) {
					f := NewCluster(t, "m1", "m2", "m3")
					clocks := clocks(f)
					f.Once(InState("m2", state), func() {
						if !dies {
							clocks["m1"].Store(int64(by))
							return
						}
						clocks["m2"].Store(int64(by))
						clocks["m3"].Store(int64(by))
						f.At("m1").Kill(ErrKilled)
					})
					f.Start("m3", StartOptions{})
					ends(t, f, 2*time.Minute)
				})
			}
		}
	}
}
