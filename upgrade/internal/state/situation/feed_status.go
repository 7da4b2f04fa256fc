package situation

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// feedGracePeriod is how long the feed may be unreachable without a warning. The alert rule waits just as long.
const feedGracePeriod = 6 * time.Hour

// feedFindings returns the findings about automatic updates.
func (m *moment) feedFindings() []Finding {
	feed := feedOf(&m.Status)
	var list findingList

	if problem := feedProblem(feed); problem != nil {
		severity := Warning
		if problem.Reason == reasons.FeedUnreachable && m.now.Sub(problem.Since) < feedGracePeriod {
			severity = Info
		}
		list.add(TopicFeed, severity, "Updates from the feed are blocked: "+problem.Message, problem.Do)
	}

	if wait := feed.Waiting; wait != nil && wait.Reason == reasons.TriedBefore {
		list.add(TopicFeed, Warning, "A release is held back: "+wait.Message, wait.Do)
	}

	if feed.CacheAge > maxCacheAge {
		const detail = "A cache had held it for %d minutes. Have its host serve it with Cache-Control: no-cache"
		list.add(TopicRelease, Warning, "The feed may be outdated, and hide a withdrawal",
			fmt.Sprintf(detail, feed.CacheAge/time.Minute))
	}

	if download := feed.Download; download != nil && download.Warning != "" {
		downloadIsStaged := Staged(&m.Status) && m.Run != nil && m.Run.ID == download.Run
		if downloadIsStaged {
			list.add(TopicRelease, Warning, "Check the staged release before you start it", download.Warning)
		}
	}
	return list
}

// feedProblem returns the first thing that blocks automatic updates, or nil.
func feedProblem(feed *api.StatusFeed) *tracking.Waiting {
	if feed.Problem != nil {
		return feed.Problem
	}
	if feed.Download != nil && feed.Download.Failed != nil {
		return feed.Download.Failed
	}
	return FeedBlocked(*feed)
}

// FeedBlocked returns what automatic updates are waiting for if it needs manual intervention, and otherwise nil.
func FeedBlocked(f api.StatusFeed) *tracking.Waiting {
	if f.Waiting == nil || ReasonOf(f.Waiting.Reason).Wait != ManualFeed {
		return nil
	}
	return f.Waiting
}

// unblockFeed suggests the manual fix if automatic updates are blocked for one of the reasons in among.
func (p *plan) unblockFeed(among ...string) {
	wait := feedOf(&p.Status).Waiting
	if wait != nil && slices.Contains(among, wait.Reason) {
		p.add("for updates from the feed, " + ReasonOf(wait.Reason).Fix)
	}
}
