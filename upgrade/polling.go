package upgrade

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
)

// notify tells the members that have been granted a turn, and may not have seen
// it, to look; and returns how long to wait if that was to be wait.
func (o *Orchestrator) notify(ctx context.Context, v decide.View, wait time.Duration) time.Duration {
	if len(v.Members) <= decide.LargeCluster || !v.Leads() || o.c.PeerClient == nil {
		return wait
	}
	for _, t := range v.Run.Turns {
		m, found := v.MemberOf(t.Member)
		if t.State != tracking.Granted || t.Member == v.Self || !found {
			continue
		}
		go o.tellToLook(ctx, m)
		wait = decide.Soonest(wait, decide.NotifyTime)
	}
	return wait
}

func (o *Orchestrator) tellToLook(ctx context.Context, m cluster.Member) {
	ctx, cancel := context.WithTimeout(ctx, decide.NotifyTime)
	defer cancel()
	if err := o.peers.Look(ctx, m); err != nil {
		o.c.Logger.Debug("tell a member to look", "member", m.ID, "error", err)
	}
}
