package autoupdate

import (
	"cmp"
	"context"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// Status returns the feed's section of the status, or nil if this member follows no feed. answers are the reports of
// the other members.
func (f *Follower) Status(ctx context.Context, v *decide.View, answers map[string]peerapi.Report) *api.StatusFeed {
	if !f.Follows() {
		return nil
	}
	s, err := f.buildSurvey(ctx, v, answers)
	if err != nil {
		return &api.StatusFeed{Problem: asWaiting(err), Waiting: asWaiting(err)}
	}
	status := f.status(s)
	return &status
}

// status builds the feed's section of the status from s.
func (f *Follower) status(s *survey) api.StatusFeed {
	next := s.nextStep()
	status := api.StatusFeed{
		Policy:   s.shared.policy,
		Problem:  s.problem,
		Waiting:  next.why,
		Download: s.downloadStatus(),
	}
	if settings := s.shared.settings(); settings != s.shared.policy {
		status.Settings = &settings
	}

	// If nothing here prevents the next step, show what has blocked the leader's last attempt at it.
	if leader := s.leaderFeed(); next.why == nil && leader != nil && next.blockedOn(leader) {
		status.Waiting = leader.Obstacle
	}
	if f.source != nil {
		status.Source = f.source.String()
	}

	if s.feed != nil {
		status.Serial = s.feed.Serial
		status.Expires = s.feed.Expires
		status.WithdrawnReleases = map[string]string{}
		for _, release := range s.feed.Releases {
			if release.Withdrawn != "" {
				status.WithdrawnReleases[release.Version] = release.Withdrawn
			}
		}
	}
	if latest, _ := s.latest(); latest != nil {
		status.Latest = latest.Version
	}
	if running := s.runningWithdrawn(); running != nil {
		status.Withdrawn = running.Version + " was withdrawn: " + running.Withdrawn
		if leader := s.leaderFeed(); leader != nil {
			status.Rollback = leader.Rollback
		}
	}

	// Show the most recent poll of any member.
	for _, report := range s.answers {
		if report.Feed != nil && report.Feed.CheckedAt.After(status.CheckedAt) {
			status.CheckedAt = report.Feed.CheckedAt
			status.CacheAge = report.Feed.CacheAge
		}
	}
	return status
}

// downloadStatus returns the last download with its progress, or nil if there is none.
func (s *survey) downloadStatus() *api.FeedDownload {
	download := s.shared.Download
	if download == nil {
		return nil
	}

	status := download.FeedDownload
	downloader := s.answers[download.Member].Feed
	if download.Run != "" { // it is complete
		status.Received = download.Size
	} else if downloader != nil && download.running() {
		status.Received = downloader.Received
	}
	return &status
}

// Available returns the status of the feed, with all newer releases and what blocks each. With fresh, it polls first.
// It implements api.Feed.
func (f *Follower) Available(ctx context.Context, fresh bool) (api.StatusFeed, error) {
	if err := f.checkEnabled(); err != nil {
		return api.StatusFeed{}, err
	}
	gather := f.survey
	if fresh {
		gather = f.refresh
	}
	s, err := gather(ctx)
	if err != nil {
		return api.StatusFeed{}, err
	}

	status := f.status(s)
	for _, release := range s.newer() {
		var why *tracking.Waiting
		if autoDownloads(s.shared.policy) {
			why = s.whyNotAutomatic(release)
		} else {
			why = cmp.Or(s.whyNotLatest(release), s.lostVariant(release))
		}
		status.Releases = append(status.Releases, api.FeedRelease{
			Version:   release.Version,
			Published: release.Published,
			Notes:     release.Notes,
			Required:  release.Required,
			Waiting:   why,
		})
	}
	return status, nil
}
