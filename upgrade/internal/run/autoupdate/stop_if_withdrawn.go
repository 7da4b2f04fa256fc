package autoupdate

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const (
	confirmAge     = 10 * time.Second // before a turn, the leader polls if its last poll is this old
	confirmTimeout = 10 * time.Second // time limit of that poll
)

// Confirm reports whether the automatic run of v may take its next step toward a restart. If the policy or the feed no
// longer permits the run, Confirm cancels or pauses it. The engine's loop calls it, also on a member without a feed.
//
// The leader first polls the source, unless other members are waiting for it. A source that fails stops no run.
func (f *Follower) Confirm(ctx context.Context, v decide.View) bool {
	stopped, err := f.pollAndStopRun(ctx, v)
	if err != nil {
		if ctx.Err() == nil {
			f.c.Log.Warn("cannot confirm the automatic upgrade, retrying", "error", err)
		}
		return false
	}
	return !stopped
}

// pollAndStopRun is like stopRun, but reads the policy, and on the leader refreshes the feed first.
func (f *Follower) pollAndStopRun(ctx context.Context, v decide.View) (changed bool, err error) {
	shared, err := f.loadShared(ctx)
	if err != nil {
		return false, err
	}

	own := f.Report()
	pollDue := own != nil && own.Problem == nil && time.Since(own.CheckedAt) >= confirmAge
	othersWait := len(v.Run.Turns) > 0 && !v.Standalone()
	mayPoll := v.Leads() && !othersWait && shared.policy.Mode != api.AutoOff
	if pollDue && mayPoll {
		f.pollWithin(ctx, confirmTimeout)
	}
	return f.stopRun(ctx, v, shared)
}

// objection returns why the automatic run of v must stop: its release was withdrawn, or the policy is no longer
// install. It returns nil if neither applies, or an operator has overruled the cause.
func (f *Follower) objection(v *decide.View, shared sharedState) *tracking.Waiting {
	version := v.Run.Archive.Version
	withdrawn := f.Withdrawn(version)
	if !v.Automatic() {
		return nil
	}

	if withdrawn != "" && !v.Overruled(reasons.Withdrawn) {
		return waiting(reasons.Withdrawn, "", "%s was withdrawn: %.300s", version, withdrawn)
	}
	policy := shared.policy
	if shared.rev != "" && policy.Mode != api.AutoInstall && !v.Overruled(reasons.PolicyTells) {
		return waiting(reasons.PolicyTells, "", "the policy was set to %s%s", policy.Mode, decide.By(policy.By))
	}
	return nil
}

// stopRun cancels or pauses the automatic run of v if the policy or the feed no longer permits it. It reports whether
// the run has changed since v.
func (f *Follower) stopRun(ctx context.Context, v decide.View, sh sharedState) (changed bool, err error) {
	why := f.objection(&v, sh)
	if why == nil {
		return false, nil
	}
	err = f.c.Record.Update(ctx, f.c.Observe, func(now decide.View) (next *runstate.Run, _ error) {
		if now.Run.ID == v.Run.ID {
			next = now.Object(*why)
		}
		changed = next != nil || now.Rev != v.Rev
		return next, nil
	})
	if changed {
		f.c.Record.Wake()
	}
	return changed, err
}

// updateRunAfterRequest is called after an operator has set the policy or requested a download. It stops an automatic
// run that the policy no longer permits. In a fleet it always writes the run, so that members can detect if the
// database loses the preceding write.
func (f *Follower) updateRunAfterRequest(ctx context.Context) error {
	shared, err := f.loadShared(ctx)
	if err != nil {
		return err
	}

	defer f.c.Record.Wake()
	return f.c.Record.Request(ctx, f.c.Observe, func(v decide.View) (*runstate.Run, error) {
		// Stop an automatic run to which the policy objects.
		if why := f.objection(&v, shared); why != nil {
			if stopped := v.Object(*why); stopped != nil {
				return stopped, nil
			}
		}

		// No run was stopped. If the mode is now install, an earlier objection to the mode is obsolete.
		next := runWithoutModeObjection(&v, shared.policy.Mode)
		unchanged := len(next.Objections) == len(v.Run.Objections)
		if unchanged && !v.Fleet { // only a fleet needs the write of an unchanged run
			return nil, nil
		}
		return &next, nil
	})
}

// runWithoutModeObjection returns a copy of v.Run. If mode is install, the copy lacks any earlier objection that the
// policy had another mode.
func runWithoutModeObjection(v *decide.View, mode string) runstate.Run {
	next := v.Run
	if mode == api.AutoInstall {
		next.Objections = v.WithoutObjection(reasons.PolicyTells)
	}
	return next
}

// unstageWithdrawn discards the staged release, which the feed has withdrawn, and then its finished download. It
// reports whether the first step has succeeded.
func (f *Follower) unstageWithdrawn(ctx context.Context, s *survey) (changed bool, err error) {
	remove := func(v *decide.View) runstate.Run { return v.Tombstone("the feed, which has withdrawn it").Run }
	if err := f.unstage(ctx, s.run.ID, remove); err != nil {
		return false, err
	}

	// If the download stayed in the record, an operator would seem to have unstaged the release.
	return true, f.updateIfUnchanged(ctx, s, func(shared *sharedState) {
		if !shared.Download.running() {
			shared.Download = nil
		}
	})
}
