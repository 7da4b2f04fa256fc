package fleet_test

import (
	"context"
	"iter"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A stuckStore calls wait before it lists its archives, which the loop does when a run begins.
type stuckStore struct {
	archive.Store
	wait func()
}

func (s stuckStore) List(ctx context.Context) iter.Seq2[archive.Info, error] {
	s.wait()
	return s.Store.List(ctx)
}

func TestHungLeader(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	// hung begins a rollback, in which the loop of the leader a hangs until release.
	hung := func(t *testing.T, minAvailable string) (f *Servers, release func()) {
		var stuck atomic.Bool
		released := make(chan struct{})
		f = NewSignedServers(t, func(id string, c *upgrade.Config) {
			c.MinAvailable, c.Archives = minAvailable, stuckStore{c.Archives, func() {
				if id == "a" && stuck.Load() {
					<-released
				}
			}}
		}, "b", "a", "c")
		release = sync.OnceFunc(func() { close(released) })
		t.Cleanup(release)
		f.Upgrade("b", "1.1.0")
		stuck.Store(true)
		_, err := f.At("b").Rollback(f.Ctx, api.RollbackOptions{})
		must(t, err)
		return f, release
	}
	leads := func(f *Servers, want bool) {
		f.T.Helper()
		if role := f.Status("b", "a").Role; (role == "leader") != want {
			f.T.Fatalf("the role of a is %s", role)
		}
	}
	scene(t, "gives up the lead, and catches up when it recovers", func(t *testing.T) {
		f, release := hung(t, "1")
		f.Rest(29 * time.Second)
		leads(f, true)
		f.Rest(4 * time.Second)
		leads(f, false)
		if seen, own := f.Status("b", "a").NotServing, f.At("a").Snapshot().NotServing; seen != "NotRunning" || own != seen {
			t.Errorf("the status has %q, and the metric %q", seen, own)
		}
		wantContains(t, f.Ends(tracking.Finished).FinalState, "skipped: a hangs")
		f.Have("a 1.1.0, b 1.0.0, c 1.0.0")
		wantContains(t, f.Status("b", "a").Behind, "hangs")
		must(t, f.At("a").Healthy(f.Ctx))
		release()
		f.Rest(20 * time.Second)
		f.Have("a 1.0.0, b 1.0.0, c 1.0.0")
	})
	scene(t, "does not count as available", func(t *testing.T) {
		f, _ := hung(t, "2")
		f.Rest(time.Minute)
		if w := f.Run().Waiting; w == nil || w.Reason != reasons.QuorumAtRisk {
			t.Errorf("the rollback waits for %+v", w)
		}
	})
	scene(t, "an outage does not count", func(t *testing.T) {
		f, _ := hung(t, "1")
		f.Rest(time.Second)
		f.Backend.SetAway(true)
		f.Rest(time.Minute)
		f.Backend.SetAway(false)
		f.Rest(20 * time.Second)
		leads(f, true)
	})
	scene(t, "nor does a drain within its limit", func(t *testing.T) {
		f := NewSignedServers(t, func(_ string, c *upgrade.Config) {
			c.DrainTimeout = time.Minute
			c.Drain = func(context.Context) (func(), error) { time.Sleep(55 * time.Second); return func() {}, nil }
		}, "a", "b")
		wantContains(t, f.Upgrade("a", "1.1.0").FinalState, "on a b")
	})
}
