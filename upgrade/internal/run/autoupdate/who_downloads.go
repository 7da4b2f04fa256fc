package autoupdate

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// sourceFor returns member if its last poll succeeded, or else another member that has polled successfully since member
// began to fail. If there is none, it returns member's problem.
func (s *survey) sourceFor(member string, interval time.Duration) (string, *tracking.Waiting) {
	problem := s.answers[member].Feed.Problem
	if problem == nil {
		return member, nil
	}
	for _, id := range slices.Sorted(maps.Keys(s.answers)) {
		a := s.answers[id].Feed
		reachesSource := a != nil && a.Problem == nil && s.now.Sub(a.CheckedAt) < 2*interval
		if reachesSource && !a.CheckedAt.Before(problem.Since) {
			return id, nil
		}
	}
	return "", problem
}

// findSource sets s.downloader to a member that can reach the feed's source, and s.problem if the feed is unreachable,
// invalid or expired. It prefers the leader.
func (s *survey) findSource(interval time.Duration) {
	first := s.leaderID()
	if s.leaderFeed() == nil {
		first = s.view.Self
	}
	s.downloader, s.problem = s.sourceFor(first, interval)
	if !s.view.Leads() { // the leader polls the source, and a member's forged feed must not block it
		s.problem = cmp.Or(s.problem, s.peerFeedProblem)
	}
	if s.feed == nil || s.problem != nil {
		return
	}
	if no := s.feed.Expired(s.now); no != nil {
		s.problem = asWaiting(no)
		s.problem.Since = s.feed.Expires
	}
}
