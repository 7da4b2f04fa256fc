package fleet_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

type exhausted struct{}

func (exhausted) Error() string  { return "the connection pool is exhausted" }
func (exhausted) PoolExhausted() {}

// A pooled is a fleet whose record reports an exhausted pool in place of an outage.
type pooled struct{ upgrade.Fleet }

func (p pooled) Record() tracking.Store { return pooledRecord{p.Fleet.Record()} }

type pooledRecord struct{ tracking.Store }

func blamePool(ctx context.Context, err error) error {
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("backend: %w", exhausted{})
	}
	return err
}

func (r pooledRecord) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	value, rev, err := r.Store.Load(ctx, key)
	return value, rev, blamePool(ctx, err)
}

func (r pooledRecord) Wait(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
	keys, now, err := r.Store.Wait(ctx, since)
	return keys, now, blamePool(ctx, err)
}

func TestExhaustedPoolAlarmsOnceAndRollsNothingBack(t *testing.T) {
	for name, bakeTime := range map[string]time.Duration{"no bake time": 0, "bake time": 4 * time.Minute} {
		scene(t, name, func(t *testing.T) {
			var calls atomic.Int32
			var unready atomic.Bool
			f := NewServers(t, func(id string, c *upgrade.Config) {
				unreadyWhile("a", &unready)(id, c)
				c.BakeTime = bakeTime
				if id == "a" {
					c.Fleet = pooled{c.Fleet}
				}
				c.Notify = func(_ context.Context, n upgrade.Notice) error {
					if n.Type != "fleet.pool_exhausted" {
						return nil
					}
					wantContains(t, n.Reason+" "+n.Version+" "+n.Text, "PoolExhausted 1.1.0 a cannot", "pool is exhausted")
					if calls.Add(1) == 1 {
						return errors.New("the webhook is down")
					}
					return nil
				}
			}, "a", "b")
			run := f.Upgrade("a", "1.1.0")
			fail := func(id string, length, pause time.Duration, wantCalls int32) {
				t.Helper()
				f.Link(id).SetAway(true)
				unready.Store(id == "a")
				f.Rest(length)
				unready.Store(false)
				f.Link(id).SetAway(false)
				if f.Rest(pause); calls.Load() != wantCalls {
					t.Errorf("Notify was called %d times, want %d", calls.Load(), wantCalls)
				}
			}
			fail("a", 3*time.Minute, 10*time.Second, 2) // one notice, which is retried
			fail("a", 10*time.Second, 2*time.Minute, 2) // the same episode
			fail("a", 10*time.Second, time.Second, 3)
			fail("b", 10*time.Second, time.Second, 3) // an outage
			if r := f.Run(); r.ID != run.ID || f.Machine("a").Installed() != "1.1.0" {
				t.Errorf("a runs %s after a %s", f.Machine("a").Installed(), r.Kind)
			}
		})
	}
}
