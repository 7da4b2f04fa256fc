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
func (s *survey) notices(product string, status api.StatusFeed) []api.Notice {
	if status.Policy.Mode == api.AutoOff {
		return nil
	}

	var all []api.Notice
	// A notice with a date in its ID is sent again when the date differs.
	add := func(notice api.Notice, date string) {
		notice.ID = events.NoticeID(product, notice.Type, notice.Version, notice.Reason, date)
		all = append(all, notice)
	}

	if status.Latest != "" {
		add(api.Notice{Type: "release.available", Version: status.Latest, Text: status.Latest + " is available"}, "")
	}
	if release := s.runningWithdrawn(); release != nil {
		text := status.Withdrawn + "; it runs here"
		add(api.Notice{Type: "release.withdrawn", Version: release.Version, Reason: reasons.Withdrawn, Text: text}, "")
	}
	if s.feedFailing() {
		since := s.problem.Since.Format(time.DateOnly)
		add(api.Notice{Type: "feed.failing", Reason: s.problem.Reason, Text: s.problem.Message}, since)
	}
	if version, text, stopped := s.updatesStopped(status); stopped {
		add(api.Notice{Type: "auto.stopped", Version: version, Reason: status.Waiting.Reason, Text: text}, "")
	}
	return all
}

// feedFailing reports whether the feed has a problem that is worth a notification. A brief outage of the source is not.
func (s *survey) feedFailing() bool {
	if s.problem == nil {
		return false
	}
	return s.problem.Reason != reasons.FeedUnreachable || s.answers[s.view.Self].Feed.Failures >= maxFailures
}

// updatesStopped reports whether the wait in status means that automatic updates have stopped. If so, it returns the
// version that is held up, and the text of the notification.
func (s *survey) updatesStopped(status api.StatusFeed) (version, text string, stopped bool) {
	why := status.Waiting
	if why == nil {
		return "", "", false
	}
	for _, report := range s.answers {
		if report.Setback.Pending { // the cause of a rollback is still being determined
			return "", "", false
		}
	}

	withAdvice := why.Message + ". Next: " + why.Do

	// A required release blocks the newer ones. Report that even in the notify mode, in place of release.available.
	if why.Reason == reasons.RequiredFirst && len(s.newer()) > 0 {
		return s.newer()[0].Version, withAdvice, true
	}

	// The remaining causes matter only to a policy that downloads releases.
	if !autoDownloads(status.Policy) {
		return "", "", false
	}
	if why.Reason == reasons.TriedBefore {
		// A release that was tried before counts only if a failure has excluded it, and not an operator.
		excluded := s.newestAutoExcluded()
		return excluded, withAdvice, excluded != ""
	}

	if s.waitsOnFailure(status) {
		return status.Latest, why.Message, true
	}
	return "", "", false
}

// waitsOnFailure reports whether status.Waiting, which is not nil, comes from a blocked feed, from this member's failed
// attempt at the next step, or from a failed download. The status shares the pointers of the last two.
func (s *survey) waitsOnFailure(status api.StatusFeed) bool {
	if situation.FeedBlocked(status) != nil {
		return true
	}
	if status.Waiting == s.answers[s.view.Self].Feed.Obstacle {
		return true
	}
	return s.shared.Download != nil && status.Waiting == s.shared.Download.Failed
}

// notify sends the notifications that have not been sent yet to the application and the log, and records their IDs.
// After an error, the next round tries again.
func (f *Follower) notify(ctx context.Context, s *survey, status api.StatusFeed) {
	for _, notice := range s.notices(f.c.Product, status) {
		if f.alreadySent(s, notice.ID) {
			continue
		}
		if f.c.Notices.Send(ctx, notice) {
			f.recordNoticeSent(ctx, s, notice.ID)
		}
	}
}

// recordNoticeSent stores the ID of a sent notification in this machine's state file, and in a fleet also in the
// record, so that it is not sent again.
func (f *Follower) recordNoticeSent(ctx context.Context, s *survey, id string) {
	f.mu.Lock()
	f.local.Notified = withNotice(f.local.Notified, id)
	_ = f.saveLocal()
	f.mu.Unlock()

	if s.view.Fleet {
		f.editFleetState(ctx, func(m *fleetState) bool {
			m.Notified = withNotice(m.Notified, id)
			return true
		})
	}
}

// alreadySent reports whether the fleet, or outside a fleet this machine, has sent the notice with that ID.
func (f *Follower) alreadySent(s *survey, id string) bool {
	if s.view.Fleet {
		return slices.Contains(s.fleet.Notified, id)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Contains(f.local.Notified, id)
}

// withNotice returns a copy of ids with id appended, limited to the last maxNotified entries.
func withNotice(ids []string, id string) []string {
	return append(slices.Clone(ids[max(0, len(ids)-maxNotified+1):]), id)
}
