package autoupdate

import (
	"context"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// maxNotified is how many notices a machine or a fleet remembers having sent.
const maxNotified = 64

// notices returns the notifications about automatic updates that apply now: a release is available or withdrawn, the
// feed is failing, or updates have stopped. The result includes any that were already sent.
func (s *survey) notices(product string, status api.StatusFeed) (all []api.Notice) {
	add := func(kind, version, reason, when, text string) {
		all = append(all, api.Notice{ID: events.NoticeID(product, kind, version, reason, when), Type: kind, Version: version, Reason: reason,
			Text: text})
	}
	if status.Policy.Mode == api.AutoOff {
		return nil
	}
	if status.Latest != "" {
		add("release.available", status.Latest, "", "", status.Latest+" is available")
	}
	if r := s.runningWithdrawn(); r != nil {
		add("release.withdrawn", r.Version, reasons.Withdrawn, "", status.Withdrawn+"; it runs here")
	}
	// A brief outage of the source causes no notification.
	if p := s.problem; p != nil && (p.Reason != reasons.FeedUnreachable || s.answers[s.view.Self].Feed.Failures >= maxFailures) {
		add("feed.failing", "", p.Reason, p.Since.Format(time.DateOnly), p.Message)
	}
	for _, a := range s.answers {
		// Do not report that updates have stopped while the cause of a rollback is still being determined.
		if a.Setback.Pending {
			return all
		}
	}
	w := status.Waiting
	failed := s.shared.Download != nil && s.shared.Download.Failed != nil
	if w != nil && w.Reason == reasons.RequiredFirst && len(s.newer()) > 0 { // also in place of release.available
		add("auto.stopped", s.newer()[0].Version, w.Reason, "", w.Message+". Next: "+w.Do)
	} else if w != nil && w.Reason == reasons.TriedBefore {
		if version := s.newestAutoExcluded(); version != "" && autoDownloads(status.Policy) {
			add("auto.stopped", version, w.Reason, "", w.Message+". Next: "+w.Do)
		}
	} else if w != nil && autoDownloads(status.Policy) && (situation.FeedBlocked(status) != nil ||
		w == s.answers[s.view.Self].Feed.Obstacle || failed && w == s.shared.Download.Failed) {
		add("auto.stopped", status.Latest, w.Reason, "", w.Message)
	}
	return all
}

// notify sends the notifications that have not been sent yet to the application and the log, and records their IDs.
// After an error, the next round tries again.
func (f *Follower) notify(ctx context.Context, s *survey, status api.StatusFeed) {
	for _, n := range s.notices(f.c.Product, status) {
		f.mu.Lock()
		sent := slices.Contains(f.local.Notified, n.ID)
		if f.mu.Unlock(); s.view.Fleet {
			sent = slices.Contains(s.fleet.Notified, n.ID)
		}
		if sent || !f.c.Notices.Send(ctx, n) {
			continue
		}
		f.mu.Lock()
		f.local.Notified = withNotice(f.local.Notified, n.ID)
		_ = f.saveLocal()
		if f.mu.Unlock(); s.view.Fleet {
			f.editFleetState(ctx, func(m *fleetState) bool {
				m.Notified = withNotice(m.Notified, n.ID)
				return true
			})
		}
	}
}

// withNotice returns a copy of ids with id appended, limited to the last maxNotified entries.
func withNotice(ids []string, id string) []string {
	return append(slices.Clone(ids[max(0, len(ids)-maxNotified+1):]), id)
}
