package autoupdate

import (
	"context"
	"errors"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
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

	// A step that writes to the record makes the survey out of date, and so ends the round.
	runChanged, err := f.stopRun(ctx, s.view, s.shared)
	if runChanged || err != nil {
		return err
	}
	reconciled, err := f.reconcile(ctx, s)
	if err != nil {
		return err
	}
	if reconciled {
		f.wakeAll(ctx, s.view.Members)
		return nil
	}

	next := s.nextStep()
	if next.why != nil { // there is nothing to do
		f.setObstacle(ctx, next, nil)
		return nil
	}

	if f.awaitsRetryOfStep(s, next) {
		return nil
	}
	err = f.takeStep(ctx, s, next)
	f.setObstacle(ctx, next, err)
	return nil
}

// awaitsRetryOfStep reports whether this member's last attempt at the release of next was blocked, and the retry delay
// has not passed yet.
func (f *Follower) awaitsRetryOfStep(s *survey, next step) bool {
	ownReport := s.answers[f.c.Self].Feed
	if !next.blockedOn(ownReport) {
		return false
	}
	retryDelay := ownReport.Obstacle.Until.Sub(ownReport.Obstacle.Since)
	return s.clock.Since(ownReport.Obstacle.Since) < retryDelay
}

// takeStep starts the run of the step's release, or requests its download.
func (f *Follower) takeStep(ctx context.Context, s *survey, next step) error {
	waves := s.shared.policy.Rollout
	skip := s.checksToSkip(next.release.Version)
	if next.start {
		return f.start(ctx, waves, skip)
	}

	// The checks cover the archive in the record, whose faults must not block the release that replaces it.
	otherVersionFailed := s.run.Status == tracking.Failed && s.run.Archive.Version != next.release.Version
	if !s.staged() && !otherVersionFailed {
		if _, err := f.checkUnattended(ctx, waves, skip); err != nil {
			return err
		}
	}

	_, err := f.requestDownload(ctx, s, *next.release, job{FeedDownload: api.FeedDownload{By: autoBy}})
	return err
}

// setObstacle keeps err, the result of the step tried, for the status and for the retry delay. It clears the obstacle
// if the step has succeeded, was out of date, or was interrupted.
func (f *Follower) setObstacle(ctx context.Context, tried step, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil || errors.Is(err, errChanged) || ctx.Err() != nil {
		f.own.Obstacle = nil
		f.own.ObstacleVersion = ""
		return
	}

	retryAt := time.Now().Add(min(obstaclePause, f.c.Interval))
	obstacle := until(retryAt, asWaiting(err))
	obstacle.Message = tried.release.Version + " is not installed automatically: " + obstacle.Message
	f.own.Obstacle = obstacle
	f.own.ObstacleVersion = tried.release.Version
}

// blockedOn reports whether the member's last attempt to install the release of this step was blocked. If so, the
// status shows the cause, and the leader waits before it retries.
func (s step) blockedOn(member *peerapi.Feed) bool {
	return member.Obstacle != nil && s.release != nil && member.ObstacleVersion == s.release.Version
}

// reconcile does one housekeeping task on the record, and reports whether one was due. It unstages a withdrawn or
// rolled-back release, reassigns the download of an unreachable member, or stores which releases have been tried.
func (f *Follower) reconcile(ctx context.Context, s *survey) (changed bool, err error) {
	download := s.shared.Download
	lastDownloadIsStaged := s.staged() && download != nil && download.Run == s.run.ID
	if lastDownloadIsStaged && s.predatesRollback(download) {
		// The release was rolled back after the download was requested, so the request is obsolete.
		return true, f.unstageRolledBack(ctx, s, download)
	}

	// A withdrawn release is unstaged only if it came from the feed, through the last download or the policy.
	stagedByPolicy := s.staged() && s.run.By == autoBy
	cameFromFeed := lastDownloadIsStaged || stagedByPolicy
	if cameFromFeed && f.Withdrawn(s.run.Archive.Version) != "" {
		return f.unstageWithdrawn(ctx, s)
	}

	// If the member that has the running download stays unreachable, give the download to s.downloader, a member that
	// can reach the source.
	absentTooLong := f.trackDownloaderAbsence(s) // false if no download is running
	canReassign := s.downloader != "" && s.run.Status != tracking.Working
	if absentTooLong && canReassign {
		return true, f.updateIfUnchanged(ctx, s, func(shared *sharedState) { shared.Download.Member = s.downloader })
	}

	return f.storeAttempts(ctx, s)
}

// unstageRolledBack unstages the release that download has staged although it was rolled back. That happens if the
// database had lost the rollback, and the rollback returned to the record only after the download's last check.
func (f *Follower) unstageRolledBack(ctx context.Context, s *survey, download *job) error {
	return f.unstage(ctx, s.run.ID, func(v *decide.View) runstate.Run {
		return v.RemoveRestored(download.Version + " was rolled back")
	})
}

// trackDownloaderAbsence notes since when the member that has the running download has not answered, and reports
// whether that has lasted for takeoverAfter.
func (f *Follower) trackDownloaderAbsence(s *survey) (tooLong bool) {
	download := s.shared.Download
	absent := download.running() && s.answers[download.Member].Feed == nil
	if !absent {
		f.absentSince = time.Time{}
		return false
	}
	if f.absentSince.IsZero() {
		f.absentSince = time.Now()
		return false
	}
	return time.Since(f.absentSince) >= takeoverAfter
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
func (f *Follower) unstage(ctx context.Context, run string, remove func(*decide.View) runstate.Run) error {
	defer f.c.Record.Wake()
	return f.c.Record.Update(ctx, f.c.Observe, func(v decide.View) (*runstate.Run, error) {
		notStarted := v.Run.Status == tracking.Staged || v.Run.Status == tracking.Staging
		if v.Run.ID != run || !notStarted {
			return nil, nil
		}
		next := remove(&v)
		return &next, nil
	})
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

	// The feed, the policy or the staged archive may have changed during the checks.
	f.poll(ctx)
	s, err := f.survey(ctx)
	if err != nil {
		return err
	}
	if !s.nextStep().start || !s.view.Leads() || s.shared.policy.Rollout != waves {
		return errChanged
	}
	isStaged := func(r *archive.Release) bool { return r != nil && string(r.Archive) == s.run.Archive.Digest }
	if !isStaged(report.Archive) || !isStaged(plan.Archive) {
		return errChanged
	}

	_, err = f.c.Engine.Start(ctx, api.StartOptions{
		By: autoBy, Plan: plan.ID, BakeTime: s.shared.policy.BakeTime, Rollout: waves, Skip: skip,
	})
	return err
}
