package fleet_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// counting is a fleet that counts the reads and writes of its record.
type counting struct {
	upgrade.Fleet
	calls *atomic.Int64
}

func (c counting) Record() tracking.Store {
	return trackingtest.Faulty(c.Fleet.Record(), func(op, _ string) (bool, error) {
		if op != trackingtest.OpWait { // that comes with the heartbeat
			c.calls.Add(1)
		}
		return true, nil
	})
}

func TestCostPerMember(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	cost := func(n int) (perMember int64) {
		synctest.Test(t, func(t *testing.T) {
			var calls atomic.Int64
			var ids []string
			for i := range n {
				ids = append(ids, fmt.Sprintf("m%02d", i))
			}
			f := NewServers(t, func(_ string, c *upgrade.Config) {
				c.Fleet, c.MinHealthy = counting{c.Fleet, &calls}, time.Second
			}, ids...)
			calls.Store(0)
			if f.Rest(time.Minute); calls.Load() > 0 {
				t.Errorf("%d idle members have made %d calls", n, calls.Load())
			}
			ctx, stop := context.WithCancel(f.Ctx)
			defer stop()
			go func() { // as status --watch does
				for position := tracking.Revision(""); ctx.Err() == nil; wait.For(ctx, 100*time.Millisecond) {
					position, _ = f.At("m00").Wait(ctx, position)
					_, _ = f.At("m00").Status(ctx)
				}
			}()
			Stage(t, f.At("m01"), "1.1.0")
			_, err := f.At("m01").Plan(f.Ctx, api.CheckOptions{})
			must(t, err)
			f.Upgrade("m01", "1.1.0")
			perMember = calls.Load() / int64(n)
		})
		return perMember
	}
	size := 15
	if tiertest.Runs(t, tiertest.Proof) {
		size = 30
	}
	if few, many := cost(5), cost(size); many > few+few/10 {
		t.Errorf("an upgrade costs each of 5 members %d calls, and each of %d members %d", few, size, many)
	} else {
		t.Log(few, many)
	}
}
