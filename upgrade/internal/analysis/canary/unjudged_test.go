package canary_test

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// quietCluster returns a cluster whose clients have left two minutes ago.
func quietCluster(t *testing.T, ids ...string) (*clients, *enginetest.Cluster) {
	c := newClients(t, never)
	f := c.cluster(nil, ids...)
	c.set(nil)
	rest(2 * time.Minute)
	return c, f
}

func TestClientsThatHaveLeftAreNotAwaited(t *testing.T) {
	inBubble(t, "three members", func(t *testing.T) {
		_, f := quietCluster(t, "m1", "m2", "m3")
		f.Start("m1", upgrade.StartOptions{})
		if r := f.Ends(); r.Status != tracking.Finished || time.Since(r.Started) > time.Minute {
			t.Errorf("%s after %v", r.Status, time.Since(r.Started))
		}
	})
}

func TestHotFixAfterCancel(t *testing.T) {
	inBubble(t, "of a quiet trial", func(t *testing.T) {
		c := newClients(t, never)
		f := c.cluster(nil, "m1")
		c.set(nil)
		f.Start("m1", upgrade.StartOptions{})
		rest(12 * time.Second)
		f.Must(f.At("m1").Unstage(t.Context(), upgrade.UnstageOptions{}))
		f.AwaitRemoved()
		began := time.Now()
		if f.MustUpgrade("1.2.0"); time.Since(began) > 30*time.Second {
			t.Errorf("took %v:\n%s", time.Since(began), f.Machines["m1"].Transcript())
		}
	})
}

// The release is accepted while the clients are away. They return, and it fails all their requests.
func TestTotalFailureOfAnUnjudgedBinary(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const old = "m1 1.0.0, m2 1.0.0, m3 1.0.0"
	paused := func(t *testing.T) (*clients, *enginetest.Cluster) {
		c, f := quietCluster(t, "m1", "m2", "m3")
		f.Start("m1", upgrade.StartOptions{PauseAfter: 1})
		rest(time.Minute)
		wantVersions(t, f, onlyTheCanary)
		return c, f
	}
	inBubble(t, "during the run", func(t *testing.T) {
		c, f := paused(t)
		c.set((*process).isNew)
		rest(3 * time.Minute)
		wantVersions(t, f, old)
	})
	inBubble(t, "not at the cost of the quorum", func(t *testing.T) {
		c, f := paused(t)
		f.SetDowntime(5 * time.Minute)
		f.At("m3").Dies()
		rest(time.Second)
		f.SetDowntime(time.Second)
		c.set((*process).isNew)
		rest(3 * time.Minute)
		wantVersions(t, f, onlyTheCanary)
		rest(5 * time.Minute)
		wantVersions(t, f, old)
	})
	inBubble(t, "not once it has served them", func(t *testing.T) {
		c, f := paused(t)
		c.set(never)
		rest(10 * time.Second)
		c.set((*process).isNew)
		rest(3 * time.Minute)
		wantVersions(t, f, onlyTheCanary)
		wantAlarm(t, f.At("m1"), "on m2", false)
	})
	for name, tc := range map[string]struct {
		bake time.Duration
		want string
	}{"in a bake time": {time.Hour, "m1 1.0.0"}, "later": {0, "m1 1.1.0"}} {
		inBubble(t, name, func(t *testing.T) {
			c, f := quietCluster(t, "m1")
			f.Start("m1", upgrade.StartOptions{BakeTime: tc.bake})
			f.Ends()
			rest(time.Minute)
			c.set((*process).isNew)
			rest(3 * time.Minute)
			if wantVersions(t, f, tc.want); len(c.alarms()) == 0 {
				t.Error("no alarm")
			}
		})
	}
}
