package autoupdate

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const (
	takeoverAfter = 2 * time.Minute // how long the downloading member may be unreachable
	obstaclePause = 5 * time.Minute // delay before retrying a step that a check has blocked
)

// lead takes the leader's next step of an automatic update: it stops a run that is no longer permitted, cleans up the
// record, requests a download, or starts a run. A failure to download or start is kept as an obstacle for the status.
// lead writes nothing until an operator's request has created the shared state.
func (f *Follower) lead(ctx context.Context, s *survey) error {
	if s.shared.rev == "" || s.shared.unreadable != nil {
		return nil
	}
	if changed, err := f.stopRun(ctx, s.view, s.shared); changed || err != nil {
		return err
	}
	if changed, err := f.reconcile(ctx, s); changed || err != nil {
		if err == nil {
			f.wakeAll(ctx, s.view.Members)
		}
		return err
	}
	step := s.nextStep()
	own := s.answers[f.c.Self].Feed
	var err error
	switch {
	case step.why != nil:
	case step.blockedOn(own) && s.clock.Since(own.Obstacle.Since) < own.Obstacle.Until.Sub(own.Obstacle.Since):
		// Wait out the retry delay after a blocked attempt.
		return nil
	case step.start:
		err = f.start(ctx, s.shared.policy.Rollout, s.checksToSkip(step.release.Version))
	default:
		// The checks cover the archive in the record, whose faults must not block the release that replaces it.
		if !s.staged() && (s.run.Status != tracking.Failed || s.run.Archive.Version == step.release.Version) {
			_, err = f.checkUnattended(ctx, s.shared.policy.Rollout, s.checksToSkip(step.release.Version))
		}
		if err == nil {
			_, err = f.requestDownload(ctx, s, *step.release, job{FeedDownload: api.FeedDownload{By: autoBy}})
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.own.Obstacle = nil
	f.own.ObstacleVersion = ""
	if err != nil && !errors.Is(err, errChanged) && ctx.Err() == nil {
		obstacle := until(time.Now().Add(min(obstaclePause, f.c.Interval)), asWaiting(err))
		obstacle.Message = step.release.Version + " is not installed automatically: " + obstacle.Message
		f.own.Obstacle = obstacle
		f.own.ObstacleVersion = step.release.Version
	}
	return nil
}

// blockedOn reports whether the member's last attempt to install the release of this step was blocked. If so, the
// status shows the cause, and the leader waits before it retries.
func (s step) blockedOn(member *api.PeerFeed) bool {
	return member.Obstacle != nil && s.release != nil && obstacleVersion(member) == s.release.Version
}

// reconcile does one housekeeping task on the record, and reports whether one was due. It unstages a withdrawn or
// rolled-back release, reassigns the download of an unreachable member, or stores which releases have been tried.
func (f *Follower) reconcile(ctx context.Context, s *survey) (changed bool, err error) {
	j := s.shared.Download
	if j != nil && j.Run == s.run.ID && s.staged() && s.predatesRollback(j) {
		// The lost rollback returned to the record after the download's last check, so the release was still staged.
		return true, f.unstage(ctx, s.run.ID, func(v *decide.View) tracking.Run {
			return v.RemoveRestored(j.Version + " was rolled back")
		})
	}
	if ours := j != nil && j.Run == s.run.ID || s.run.By == autoBy; ours && s.staged() && f.Withdrawn(s.run.Archive.Version) != "" {
		remove := func(v *decide.View) tracking.Run { return v.Tombstone("the feed, which has withdrawn it").Run }
		if err := f.unstage(ctx, s.run.ID, remove); err != nil {
			return false, err
		}
		// Otherwise an operator would seem to have unstaged it.
		return true, f.updateIfUnchanged(ctx, s, func(sh *sharedState) {
			if !sh.Download.running() {
				sh.Download = nil
			}
		})
	}
	if !j.running() || s.answers[j.Member].Feed != nil {
		f.absentSince = time.Time{}
	} else if f.absentSince.IsZero() {
		f.absentSince = time.Now()
	} else if time.Since(f.absentSince) >= takeoverAfter && s.downloader != "" && s.run.Status != tracking.Working {
		return true, f.updateIfUnchanged(ctx, s, func(sh *sharedState) { sh.Download.Member = s.downloader })
	}
	// Only releases that could still be chosen are kept, so the value stays small.
	tried := map[string]string{}
	for version, why := range s.tried {
		if r := s.feed.Find(version); r != nil && s.isUpgrade(*r) || s.feed == nil {
			tried[version] = why
		}
	}
	kept := maps.Clone(s.attempts)
	maps.DeleteFunc(kept, func(version string, a attempts) bool { // an installed retry may still fail in its bake time
		return tried[version] == "" && (a.Cause == 0 || !slices.Contains(s.versions, version))
	})
	same := maps.Equal(tried, s.shared.Tried) && maps.EqualFunc(kept, s.shared.Attempts, attempts.equal)
	if s.run.Status == tracking.Working || s.unready != nil || same {
		return false, nil
	}
	return true, f.updateIfUnchanged(ctx, s, func(sh *sharedState) { sh.Tried, sh.Attempts = tried, kept })
}

// updateIfUnchanged applies change to the shared state in the record. It does nothing if that state has changed since s
// was gathered.
func (f *Follower) updateIfUnchanged(ctx context.Context, s *survey, change func(*sharedState)) error {
	return f.updateShared(ctx, func(sh *sharedState) (bool, error) {
		if sh.rev != s.shared.rev {
			return false, nil
		}
		change(sh)
		return true, nil
	})
}

// unstage discards a staged release, by replacing its run in the record with the result of remove. It does nothing if
// that run has started or was replaced.
func (f *Follower) unstage(ctx context.Context, run string, remove func(*decide.View) tracking.Run) error {
	defer f.c.Record.Wake()
	return f.c.Record.Update(ctx, f.c.Observe, func(v decide.View) (*tracking.Run, error) {
		if v.Run.ID != run || v.Run.Status != tracking.Staged && v.Run.Status != tracking.Staging {
			return nil, nil
		}
		next := remove(&v)
		return &next, nil
	})
}

// checkUnattended runs the pre-upgrade checks on all members, for an automatic update. It returns a refusal for failed
// checks, and also for warnings that an operator would have to confirm.
func (f *Follower) checkUnattended(ctx context.Context, waves tracking.Rollout, skip []string) (api.CheckReport, error) {
	report, err := f.c.Engine.Check(ctx, api.CheckOptions{Probe: true, Rollout: waves, Skip: skip})
	if err != nil {
		return report, err
	}
	// A fleet skips members that are unfit or do not answer. The start limits how many.
	skipped := decide.Excused(report.Checks)
	checks := slices.DeleteFunc(slices.Clone(report.Checks), func(k api.Check) bool {
		return skipped[k.Member] && k.Severity != api.Blocker || k.ID == api.CheckOwn && f.c.Peers.Relayed()
	})
	for i, k := range checks {
		needsConfirmation := k.ID == api.CheckNextStart || k.ID == api.CheckOlder || k.ID == api.CheckSignature || k.ID == precheck.DataCopy
		// A container image or package manager would restore its own version. That blocks automatic updates even if the
		// check is skipped.
		owned := k.ID == precheck.Container || k.ID == precheck.InPackage
		if k.Result == api.Fail && (needsConfirmation || owned) || k.Result == api.Skipped && owned || k.Result == api.NotRun && k.ID == api.CheckOwn {
			checks[i].Severity, checks[i].Result = api.Blocker, api.Fail
		}
		if k.Member == "" {
			checks[i].Member = "the cluster"
		}
	}
	return report, precheck.Refuse(checks)
}

// start runs all checks and polls the feed once more, and then starts the upgrade to the staged release. It returns
// errChanged if the policy no longer calls for that.
func (f *Follower) start(ctx context.Context, waves tracking.Rollout, skip []string) error {
	report, err := f.checkUnattended(ctx, waves, skip)
	if err != nil {
		return err
	}
	plan, err := f.c.Engine.Plan(ctx, api.CheckOptions{Rollout: waves, Skip: skip})
	if err != nil {
		return err
	}
	f.poll(ctx)
	s, err := f.survey(ctx)
	if err != nil {
		return err
	}
	same := func(r *archive.Release) bool { return r != nil && string(r.Archive) == s.run.Archive.Digest }
	if !s.nextStep().start || !s.view.Leads() || !same(report.Archive) || !same(plan.Archive) || s.shared.policy.Rollout != waves {
		return errChanged
	}
	_, err = f.c.Engine.Start(ctx, api.StartOptions{
		By: autoBy, Plan: plan.ID, BakeTime: s.shared.policy.BakeTime, Rollout: waves, Skip: skip,
	})
	return err
}
