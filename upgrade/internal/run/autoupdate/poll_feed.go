package autoupdate

import (
	"cmp"
	"context"
	"errors"
	"time"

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
	var no *api.Refusal
	if errors.As(err, &no) {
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

// Report returns the state of this member's feed, for other members. It returns nil if no feed is configured.
func (f *Follower) Report() *api.PeerFeed {
	if !f.Follows() {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.loadLocal()
	own := f.known()
	return &own
}

// Known is like Report, but does not check the state file. It is zero if no feed is configured.
func (f *Follower) Known() api.PeerFeed {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.known()
}

// known returns the state of this member's feed. The caller holds f.mu.
func (f *Follower) known() api.PeerFeed {
	own := f.own
	own.Received = f.received.Load()
	if f.signed != nil {
		own.Serial = f.signed.Serial
	}
	return own
}

// Signed returns this member's copy of the feed file, after a poll if fresh is set. It implements api.Feed.
func (f *Follower) Signed(ctx context.Context, fresh bool) (api.SignedFeed, error) {
	if err := f.checkEnabled(); err != nil {
		return api.SignedFeed{}, err
	}
	if fresh {
		f.pollNow(ctx)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.loadLocal()
	return api.SignedFeed{File: f.local.File, Seen: f.local.Seen}, nil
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

	// Prefer a poll by the leader. A fleet cannot pass the feed between members.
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

	// The leader was not asked or has failed, so this member polls.
	f.pollNow(ctx)
	if s, err = f.survey(ctx); err != nil {
		return nil, err
	}

	// The survey prefers the leader's last poll, whose success must not hide a failure of this member's poll.
	if s.problem == nil {
		_, s.problem = s.sourceFor(f.c.Self, f.c.Interval)
	}
	return s, nil
}

// fetchFromPeer fetches, verifies and stores the feed of the member id, and reports whether that succeeded. With fresh,
// that member polls the source first.
func (f *Follower) fetchFromPeer(ctx context.Context, s *survey, id string, fresh bool) bool {
	limit := 2 * time.Second
	if fresh {
		limit += askTimeout
	}
	ctx, cancel := wait.Within(ctx, limit)
	defer cancel()

	member, _ := s.view.MemberOf(id)
	got, err := f.c.Peers.Feed(ctx, member, fresh)
	if err != nil {
		return false
	}
	if len(got.File) == 0 { // that member has no feed yet
		return true
	}
	if err := f.accept(got.File, got.Seen); err != nil {
		s.peerFeedProblem = asWaiting(err)
		s.peerFeedProblem.Message = "as " + id + " reports it, " + s.peerFeedProblem.Message
		return false
	}
	return true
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
