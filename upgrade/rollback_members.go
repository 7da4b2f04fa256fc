package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/peer"
)

// checkRollback has every member that answers check whether it can take part in the rollback
// r, before that is on record. It returns the result of this member.
func (o *Orchestrator) checkRollback(ctx context.Context, v decide.View, r tracking.Run, l decide.Launch) (tracking.Checked, error) {
	ask, cancel := context.WithTimeout(ctx, checkLimit)
	defer cancel()
	opt := CheckOptions{Here: true, Skip: l.Skip, Rollback: r.Archive.Version, RestoreData: l.RestoreData}
	cannot, earlier := make([]*Refusal, len(v.Members)), make([]bool, len(v.Members))
	var all sync.WaitGroup
	for i, m := range v.Members {
		id := string(m.ID)
		if id == o.self || !m.Healthy {
			continue
		}
		all.Go(func() {
			report, err := o.checkOther(ask, m, opt)
			if err == nil && report.Rollback != nil {
				cannot[i] = refusalIn(report, id)
				return
			}
			// It checks itself once the run has begun. Until then its report has to do.
			earlier[i] = isEarlier(report, err)
			cannot[i] = v.KnownObstacle(id, r.Archive.Version, slices.Contains(l.Forget, id))
			if cannot[i] == nil && l.RestoreData && v.Reports[id].Version != r.Archive.Version { // it would go back without its copy
				cannot[i] = restorable(id, nil, r.Archive.Version)
			}
		})
	}
	own, no := wayBackAhead(ctx, o, v, r, l.Skip)
	all.Wait()
	cannot = slices.DeleteFunc(slices.Insert(cannot, 0, no), func(no *Refusal) bool { return no == nil })
	if err := v.Leavable(cannot, l.Forget); err != nil {
		return own, err
	}
	only := v.OnlyVoter(l.Forget)
	for i, m := range v.Members {
		if string(m.ID) == only && earlier[i] && v.Reports[only].Version != r.Archive.Version {
			return own, cannotHandOver(only, r.Archive.Version)
		}
	}
	return own, nil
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

// checkRollbackNow is checkRollback for the rollback b, which follows an upgrade that still works.
// Files are changing, so it goes by what the members have reported.
func (o *Orchestrator) checkRollbackNow(ctx context.Context, v decide.View, b tracking.Back, forget []string) error {
	var cannot []*Refusal
	for _, id := range v.WayBack().Cannot {
		cannot = append(cannot, v.KnownObstacle(id, b.To, false))
	}
	if err := v.Leavable(cannot, forget); err != nil {
		return err
	}
	only, found := v.MemberOf(v.OnlyVoter(b.Forgotten))
	if id := string(only.ID); found && id != o.self && len(cannot) > 0 && v.Reports[id].Version != b.To {
		ask, cancel := context.WithTimeout(ctx, checkLimit)
		defer cancel()
		// The version that it runs: the answer tells whether it knows the question, and touches no file.
		if report, err := o.checkOther(ask, only, CheckOptions{Here: true, Rollback: v.Reports[id].Version}); isEarlier(report, err) {
			return cannotHandOver(id, b.To)
		}
	}
	return nil
}

// isEarlier reports whether an answer is that of a member which does not know CheckOptions.Rollback.
func isEarlier(report CheckReport, err error) bool {
	return err == nil && report.Rollback == nil || errors.Is(err, peer.ErrEarlier)
}

// cannotHandOver refuses a rollback in which id is the only voter, and runs a program that hands
// leadership to no member that is left out.
func cannotHandOver(id, to string) *Refusal {
	return &Refusal{Kind: Unsupported, Reason: "EarlierVersion", Member: id,
		Message: id + " is the only voter that would go back, and runs an earlier version, " +
			"which hands leadership to no member that is left out",
		Remedy: fmt.Sprintf("put %s in place by hand on another voter and start it, then try again", to)}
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

// refusalIn is why the member id cannot go back, by its answer; nil if it can.
func refusalIn(report CheckReport, id string) *Refusal {
	said := report.Rollback
	if said.Reason == "" {
		return nil
	}
	return &Refusal{Kind: NotReady, Reason: said.Reason, Member: id, Message: said.Message, Remedy: said.Remedy, Checks: report.Checks}
}
