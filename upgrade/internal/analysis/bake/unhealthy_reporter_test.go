package bake_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// failingProbes is a membership that lists all followers as unhealthy while failing is set.
type failingProbes struct {
	cluster.Membership
	failing *atomic.Bool
}

func (p failingProbes) Members(ctx context.Context) ([]cluster.Member, error) {
	members, err := p.Membership.Members(ctx)
	for i := range members {
		if p.failing.Load() && !members[i].Leader {
			members[i].Healthy = false
		}
	}
	return members, err
}

// A restarted member can write its report before it answers the leader's probes.
func TestCrashesThatAnUnhealthyMemberReportsRaiseTheAlarm(t *testing.T) {
	enginetest.InBubble(t, "cluster", func(t *testing.T) {
		var failing atomic.Bool
		app := enginetest.App{Edit: func(c *upgrade.Config) { c.Cluster = failingProbes{c.Cluster, &failing} }}
		c := newObserved(t, app, three)
		crash(c, "m1", 1)

		failing.Store(true)
		crash(c, "m1", 1)
		failing.Store(false)
		c.After(5 * time.Second)

		c.TranscriptHas("canary.alarm", "has crashed 2 times")
	})
}
