package upgrade

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
)

// checkRollback has every member that answers check whether it can take part in the rollback
// r, before that is on record. It returns the result of this member.
func (o *Orchestrator) checkRollback(ctx context.Context, v decide.View, r tracking.Run, l decide.Launch) (tracking.Checked, error) {
	var cannot []*Refusal
	var stuck error
	var others sync.WaitGroup
	others.Go(func() { cannot, stuck = o.peers.CheckRollback(ctx, v, r.Archive.Version, l) })
	own, no := wayBackAhead(ctx, o, v, r, l.Skip)
	others.Wait()
	if no != nil {
		cannot = slices.Insert(cannot, 0, no)
	}
	return own, cmp.Or(v.Leavable(cannot, l.Forget), stuck)
}

// wayBackAhead is wayBack before the rollback r is on record. It may still be refused, so it ends no
// trial: a member whose trial is in the way checks itself later, and its result is zero.
func wayBackAhead(ctx context.Context, o *Orchestrator, v decide.View, r tracking.Run, skip []string) (tracking.Checked, *Refusal) {
	if (loneTrial{o}).inTheWay(r) {
		return tracking.Checked{}, nil
	}
	return o.wayBack(ctx, v, r, skip)
}

// unconfirmed refuses to go back past an upgrade that seems to have reached nobody, while a member
// has not just said what it runs: it may have restarted after its last report. Said is nil where
// members cannot be asked.
func unconfirmed(v decide.View, said map[string]PeerReport, forget []string) error {
	r := v.Run
	if said == nil || r.Kind == tracking.KindRollback || r.Status != tracking.Failed || v.AnyRuns(v.Brought()) {
		return nil
	}
	for _, m := range v.Without(forget).Members {
		if id := string(m.ID); id != v.Self && m.Healthy && said[id].Member == "" {
			return &Refusal{Kind: NotReady, Reason: "MemberUnhealthy", Member: id,
				Message: id + " has not said what it runs, and where a rollback goes depends on that",
				Remedy:  "try again; if it stays so, see the log of " + id + ", and that the members reach each other"}
		}
	}
	return nil
}

// checkWayBack answers another member that is about to begin a rollback.
func (o *Orchestrator) checkWayBack(ctx context.Context, v decide.View, c CheckReport, opt CheckOptions) CheckReport {
	r := tracking.Run{Kind: tracking.KindRollback, Archive: tracking.Archive{Version: opt.Rollback}}
	r.Rules.RestoreData = opt.RestoreData
	found, no := wayBackAhead(ctx, o, v, r, union(opt.Skip, o.c.SkipChecks))
	c.Ready, c.Checks, c.Rollback = no == nil, []Check{}, &RollbackCheck{Reason: found.Reason, Message: found.Text}
	if no != nil {
		c.Checks, c.Rollback.Remedy = append(c.Checks, no.Checks...), no.Remedy
	}
	return c
}
