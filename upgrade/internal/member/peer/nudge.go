package peer

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// nudgeTimeout limits the requests of Nudge.
const nudgeTimeout = time.Second

// Nudge asks the other members, in the background, to reread the record now. The request grants no permission, and may
// be lost.
func (o *Others) Nudge(ctx context.Context, members []cluster.Member) {
	if o.Relayed() {
		o.relay.NudgeAll()
	}
	if len(members) <= 1 || !o.HasClient() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), nudgeTimeout)
	go func() {
		defer cancel()
		o.each(members, func(_ int, m cluster.Member) { _ = o.client.Nudge(ctx, m) })
	}()
}

// NudgeGranted asks the members that were granted a turn to reread the record. It acts only on the leader of a large
// cluster, whose members poll rarely. It returns how soon to call it again, or 0 if there is no need.
func (o *Others) NudgeGranted(ctx context.Context, v *decide.View) (again time.Duration) {
	if len(v.Members) <= decide.LargeCluster || !v.Leads() || !o.HasClient() {
		return 0
	}

	for _, turn := range v.Run.Turns {
		m, found := v.MemberOf(turn.Member)
		if !found || turn.State != tracking.Granted || turn.Member == o.self {
			continue
		}

		// A nudge may be lost, so repeat it until the member has begun its turn.
		again = decide.NotifyTime
		go func() {
			ctx, cancel := context.WithTimeout(ctx, decide.NotifyTime)
			defer cancel()
			if err := o.client.Nudge(ctx, m); err != nil {
				o.log.Debug("cannot notify a member", "member", m.ID, "error", err)
			}
		}()
	}
	return again
}
