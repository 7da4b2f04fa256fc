package autoupdate

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/window"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

const defaultMinAge = 24 * time.Hour

// minAge returns how long a release must have been offered before p updates to it. A negative MinAge means no wait.
func minAge(p api.FeedPolicy) time.Duration { return max(p.MinAge, 0) }

// autoDownloads reports whether p downloads and stages releases automatically.
func autoDownloads(p api.FeedPolicy) bool {
	return p.Mode == api.AutoDownload || p.Mode == api.AutoInstall
}

// checkPolicy returns an error if p has an invalid value, or an option that does not apply to its mode.
func checkPolicy(p api.FeedPolicy) error {
	if !slices.Contains([]string{api.AutoOff, api.AutoNotify, api.AutoDownload, api.AutoInstall}, p.Mode) {
		return fmt.Errorf("the mode %.40q is not off, notify, download or install", p.Mode)
	}
	if !slices.Contains([]string{"", "patch", "minor", "major"}, p.Only) {
		return fmt.Errorf("the largest step %.40q is not patch, minor or major", p.Only)
	}
	if p.Wariness != nil {
		inRange := *p.Wariness >= 0 && *p.Wariness <= 1 // false for NaN
		if !inRange {
			return fmt.Errorf("the wariness is %v, but must be from 0 to 1", *p.Wariness)
		}
	}

	if err := checkOptionsFitMode(p); err != nil {
		return err
	}

	if p.Channel != "" {
		return feed.CheckChannel(p.Channel)
	}
	return nil
}

// checkOptionsFitMode returns an error if p sets an option that its mode would ignore.
func checkOptionsFitMode(p api.FeedPolicy) error {
	if p.Mode != api.AutoInstall {
		switch {
		case p.Window != "" || p.BakeTime != 0:
			return errors.New("window and bake time apply to automatic runs, which require the mode install")
		case p.Rollout != tracking.Rollout{}:
			return errors.New("waves, zones and their limits apply to automatic runs, which require the mode install")
		case p.RetryRolledBack:
			return errors.New("retrying rolled-back releases applies to automatic runs, which require the mode install")
		}
	}
	limitsReleases := p.Only != "" || p.MinAge != 0 || p.Wariness != nil
	if limitsReleases && !autoDownloads(p) {
		return errors.New("largest step, minimum age and wariness apply only in the modes download and install")
	}
	return nil
}

// SetPolicy validates p, fills in its defaults, and stores it as the update policy of the cluster. It stops any
// download or automatic run that p no longer permits. It implements api.Feed.
func (f *Follower) SetPolicy(ctx context.Context, p api.FeedPolicy) (api.FeedPolicy, error) {
	if err := f.checkEnabled(); err != nil {
		return p, err
	}
	p, err := f.normalizePolicy(p)
	if err != nil {
		return p, err
	}

	s, err := f.survey(ctx)
	if err != nil {
		return p, err
	}

	// The members must answer before the first policy, and before any that downloads. Other policies need no check, so
	// that an operator can turn automatic updates off while a member is down or too old.
	firstPolicy := s.shared.rev == ""
	if autoDownloads(p) || firstPolicy {
		members := s.view
		if !autoDownloads(p) {
			members = members.Without(members.WithOlderLibraries(nil))
		}
		if err := f.c.Peers.RequireFeed(ctx, members); err != nil {
			return p, err
		}
	}

	err = f.updateShared(ctx, func(shared *sharedState) (bool, error) {
		shared.encodePolicy(p)
		if shared.Cluster == "" {
			shared.Cluster = rand.Text()
		}
		if shared.Download != nil {
			shared.Download.applyPolicy(p)
		}
		return true, nil
	})
	if err != nil {
		return p, err
	}
	if err := f.updateRunAfterRequest(ctx); err != nil {
		return p, err
	}

	f.c.Log.Info("feed.policy", "mode", p.Mode, "window", p.Window, "by", p.By)
	f.wakeAll(ctx, s.view.Members)
	return p, nil
}

// normalizePolicy validates p, and returns it with its window normalized and its defaults filled in.
func (f *Follower) normalizePolicy(p api.FeedPolicy) (api.FeedPolicy, error) {
	err := checkPolicy(p)
	if err == nil && p.Window != "" {
		p.Window = window.Normalize(p.Window)
		_, err = window.Parse(p.Window)
	}
	if err != nil {
		return p, &api.Refusal{Kind: api.Invalid, Reason: reasons.BadRequest, Message: err.Error(),
			Remedy: "correct that, and set the policy again"}
	}

	if p.Mode == api.AutoInstall {
		p.MinAge = cmp.Or(p.MinAge, defaultMinAge)
		p.BakeTime = cmp.Or(p.BakeTime, f.c.BakeTime, limits.DefaultAutoBakeTime)
	}
	return p, rollout.Validate(p.Rollout)
}

// encodePolicy sets the fields of s that store the policy p.
func (s *sharedState) encodePolicy(p api.FeedPolicy) {
	s.Settings = rollout.WithUnused(p, s.settings())

	// These two options are stored beside the policy: see sharedState.
	stored := p
	stored.RetryRolledBack = false
	stored.Rollout.FetchByWave = false
	s.Policy, _ = json.Marshal(stored)

	s.RetryPolicy = nil
	if p.RetryRolledBack {
		s.RetryPolicy = s.Policy
	}
	s.FetchPolicy = nil
	if p.Rollout.FetchByWave {
		s.FetchPolicy = s.Policy
	}
}

// applyPolicy cancels the running download j if the new policy p does not permit it. If j has failed before, it may now
// be retried at once.
func (j *job) applyPolicy(p api.FeedPolicy) {
	if j.Failed != nil {
		j.Failed.Until = time.Time{}
		return
	}

	permitted := p.Mode != api.AutoOff
	if j.By == autoBy {
		permitted = autoDownloads(p)
	}
	if j.running() && !permitted {
		j.Failed = waiting(reasons.DownloadFailed, "request it again: latest",
			"the download was cancelled by the policy %s", p.Mode)
	}
}
