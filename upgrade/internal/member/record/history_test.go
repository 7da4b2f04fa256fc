package record_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A historyCounter counts the writes to the history.
type historyCounter struct {
	tracking.Store
	writes *atomic.Int32
	early  *atomic.Int32 // writes during a run
}

func (c historyCounter) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	if key == runstate.KeyHistory {
		c.writes.Add(1)
		data, _, err := c.Load(ctx, runstate.KeyRun)
		if g, e := runstate.DecodeGist(data); errors.Join(err, e) == nil && g.Status == tracking.Working {
			c.early.Add(1)
		}
	}
	return c.Store.Swap(ctx, key, old, value)
}

func historyOf(t *testing.T, p *Proc) string {
	t.Helper()
	runs, err := p.History(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, e := range runs {
		all = append(all, strings.Join([]string{e.Kind, e.From, e.To, e.Result, e.By}, " "))
	}
	return strings.Join(all, "; ")
}

// Every member knows the result of each run, even after the run was removed from the record. A run writes the history
// once, at its end.
func TestHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var writes, early atomic.Int32
		f := NewClusterWith(t, func(c *Config) { c.Tracking = historyCounter{c.Tracking, &writes, &early} }, "m1", "m2", "m3")
		if got := historyOf(t, f.At("m1")); got != "" {
			t.Errorf("before anything: %s", got)
		}
		f.UpgradesTo("1.1.0")
		synctest.Wait()
		f.Unstage()
		f.UpgradePartly("1.2.0")
		f.MustRollBackTo("1.1.0")
		const want = "rollback 1.2.0 1.1.0 finished ; upgrade 1.1.0 1.2.0 cancelled ; upgrade 1.0.0 1.1.0 finished jane"
		f.Restart()
		for id := range f.Machines {
			if got := historyOf(t, f.At(id)); got != want {
				t.Errorf("%s knows %s\nwant %s", id, got, want)
			}
		}
		if writes.Load() != 3 || early.Load() != 0 {
			t.Errorf("%d writes for 3 runs, %d of them while one worked", writes.Load(), early.Load())
		}
	})
}

// A history that cannot be read blocks no upgrade, and keeps its entries.
func TestUnreadableHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewClusterWith(t, func(c *Config) {
			if c.Started.Identity.Version == "1.0.0" {
				c.Tracking = WithoutHistory{Store: c.Tracking}
			}
		}, "m1", "m2", "m3")
		f.MustUpgrade("1.1.0")
		f.MustRollBackTo("1.0.0") // 1.0.0 cannot record that
		f.Unstage()
		f.MustUpgrade("1.1.0") // staging loses the rollback's result
		time.Sleep(time.Minute)
		const want = "upgrade 1.0.0 1.1.0 finished ; upgrade 1.0.0 1.1.0 finished "
		if got := historyOf(t, f.At("m2")); got != want {
			t.Errorf("%s\nwant %s", got, want)
		}
	})
}
