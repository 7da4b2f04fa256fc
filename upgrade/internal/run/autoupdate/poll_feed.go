package autoupdate

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

const (
	maxFailures = 3                // consecutive failed polls of the leader before others poll too
	firstRetry  = 5 * time.Minute  // delay after a failed poll; doubles up to the interval
	askTimeout  = 20 * time.Second // time limit of a poll that a caller waits for
)

func (f *Follower) pollDue() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !time.Now().Before(f.nextPoll)
}

// poll fetches the feed from its source, verifies and stores it, and schedules the next poll. A failure is kept for the
// status.
func (f *Follower) poll(ctx context.Context) {
	if f.source == nil {
		return
	}

	// Only one poll runs at a time.
	select {
	case f.polling <- struct{}{}:
		defer func() { <-f.polling }()
	case <-ctx.Done():
		return
	}

	f.mu.Lock()
	f.loadLocal()
	lastETag := f.etag
	f.mu.Unlock()

	file, etag, err := f.source.Feed(ctx, lastETag)
	if errors.Is(ctx.Err(), context.Canceled) { // not a failure of the source
		return
	}
	if err == nil && file != nil { // there is no file if the feed is unchanged
		err = f.accept(file, nil)
	}
	f.recordPoll(etag, err)
}

// recordPoll stores the outcome of a poll, and schedules the next one. err is nil if the poll has succeeded.
func (f *Follower) recordPoll(etag string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	f.own.CheckedAt = now.UTC()
	f.own.CacheAge = f.source.CacheAge()
	if err != nil {
		f.pollFailed(now, err)
		return
	}

	f.own.Problem = nil
	f.own.Failures = 0
	f.etag = etag
	f.nextPoll = now.Add(jitter(f.c.Interval))
	f.local.CheckedAt = now.UTC()
	if f.stored { // save the new CheckedAt too, if the state file holds the feed
		f.stored = f.saveLocal() == nil
	}
}

// pollFailed keeps the error of a poll for the status, and schedules the retry. The caller holds f.mu.
func (f *Follower) pollFailed(now time.Time, err error) {
	problem := asWaiting(err)
	if earlier := f.own.Problem; earlier != nil {
		problem.Since = earlier.Since
	}

	// Retry early, so that one failure does not cost a whole maintenance window.
	delay := backoff.Delay(f.own.Failures, firstRetry, min(f.c.Interval, 256*firstRetry))
	f.nextPoll = latestOf(now.Add(jitter(delay)), problem.Until)
	problem.Until = f.nextPoll.UTC()

	f.own.Problem = problem
	f.own.Failures++
	f.etag = ""
	f.c.Log.Warn("cannot use the feed", "reason", problem.Reason, "error", problem.Message)
}

// asWaiting converts err to a status entry, with the reason and remedy of an *api.Refusal if err has one.
func asWaiting(err error) *tracking.Waiting {
	w := &tracking.Waiting{Reason: reasons.Internal, Message: err.Error(), Do: "look at the log of the server", Since: time.Now().UTC()}
	if no, ok := errors.AsType[*api.Refusal](err); ok {
		w.Reason = no.Reason
		w.Member = no.Member
		w.Message = no.Message
		w.Do = no.Remedy
		w.Until = no.Until
		if no.Err != nil {
			w.Message += ": " + no.Err.Error()
		}
	}
	return w
}

// pollNow polls the feed for a waiting caller, for at most askTimeout, and then wakes the loop.
func (f *Follower) pollNow(ctx context.Context) {
	f.pollWithin(ctx, askTimeout)
	f.Wake()
}

// pollWithin polls the feed for at most limit.
func (f *Follower) pollWithin(ctx context.Context, limit time.Duration) {
	ctx, cancel := wait.Within(ctx, limit)
	defer cancel()
	f.poll(ctx)
}

// refresh has the feed polled now, and returns a new snapshot of the cluster and the feed.
func (f *Follower) refresh(ctx context.Context) (*survey, error) {
	s, err := f.survey(ctx)
	if err != nil {
		return nil, err
	}

	// A follower prefers a poll by the leader. That needs direct requests, since a fleet's relay cannot carry the feed.
	askLeader := !s.view.Leads() && s.leaderFeed() != nil && !f.c.Peers.Relayed()
	if askLeader {
		const pollFirst = true
		fetched := f.fetchFromPeer(ctx, s, s.leaderID(), pollFirst)
		if s, err = f.survey(ctx); err != nil {
			return nil, err
		}
		leaderSucceeded := s.leaderFeed() != nil && s.leaderFeed().Problem == nil
		if fetched && leaderSucceeded && s.feed != nil {
			return s, nil
		}
	}

	// The leader was not asked, or has not supplied a fresh feed.
	return f.refreshByOwnPoll(ctx)
}

// refreshByOwnPoll polls the feed from this member, and returns a new snapshot that shows any failure of that poll.
func (f *Follower) refreshByOwnPoll(ctx context.Context) (*survey, error) {
	f.pollNow(ctx)
	s, err := f.survey(ctx)
	if err != nil {
		return nil, err
	}

	// The survey prefers the leader's last poll, whose success must not hide a failure of this member's poll.
	if s.problem == nil {
		_, s.problem = s.sourceFor(f.c.Self, f.c.Interval)
	}
	return s, nil
}

// scheduleFirstPoll schedules the first poll of this process after pause, or an interval after the last poll in the
// state file if that is later.
func (f *Follower) scheduleFirstPoll(pause time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.loadLocal()

	f.nextPoll = time.Now().Add(jitter(pause))
	due := f.own.CheckedAt.Add(f.c.Interval)
	plausible := time.Until(due) <= f.c.Interval // the last poll is not dated in the future
	if due.After(f.nextPoll) && plausible {
		f.nextPoll = due
	}
}

// jitter returns up to a tenth more than d, so that clusters do not poll at the same moment.
func jitter(d time.Duration) time.Duration { return d + rand.N(d/10+1) }

// shouldPoll reports whether this member is responsible for polling the feed's source. The leader is. The first three
// healthy followers stand in if the leader has no feed or keeps failing.
func (f *Follower) shouldPoll(s *survey) bool {
	if s.shared.policy.Mode == api.AutoOff {
		return false
	}
	if s.view.Leads() {
		return true
	}
	leader := s.leaderFeed()
	leaderPolls := leader != nil && leader.Failures < maxFailures
	if leaderPolls || s.run.Status == tracking.Working {
		return false
	}

	healthyFollowers := slices.DeleteFunc(slices.Clone(s.view.Members), func(m cluster.Member) bool {
		return m.Leader || !m.Healthy
	})
	standIns := healthyFollowers[:min(len(healthyFollowers), 3)]
	return slices.ContainsFunc(standIns, func(m cluster.Member) bool { return string(m.ID) == f.c.Self })
}
