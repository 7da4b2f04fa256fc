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
	maxFailures = 3                // of the leader's polls in a row, after which other members poll too
	firstRetry  = 5 * time.Minute  // after a poll that has failed; it doubles up to the interval
	askTimeout  = 20 * time.Second // for a poll that a person waits for
)

func (f *Follower) pollDue() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !time.Now().Before(f.nextPoll)
}

// poll asks the source, and notes what came of it.
func (f *Follower) poll(ctx context.Context) {
	if f.source == nil {
		return
	}
	select {
	case f.polling <- struct{}{}:
		defer func() { <-f.polling }()
	case <-ctx.Done():
		return
	}
	f.mu.Lock()
	f.loadLocal()
	etag := f.etag
	f.mu.Unlock()
	file, etag, err := f.source.Feed(ctx, etag)
	if errors.Is(ctx.Err(), context.Canceled) { // that says nothing about the source
		return
	}
	if err == nil && file != nil {
		err = f.accept(file, nil)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	now, before := time.Now(), f.own.Problem
	f.own.CheckedAt, f.nextPoll = now.UTC(), now.Add(jitter(f.c.Interval))
	if f.own.CacheAge = f.source.CacheAge(); err == nil {
		f.own.Problem, f.own.Failures, f.etag, f.local.CheckedAt = nil, 0, etag, now.UTC()
		f.stored = f.stored && f.saveLocal() == nil
		return
	}
	problem := asWaiting(err)
	// One hiccup must not cost a whole maintenance window.
	f.nextPoll = now.Add(jitter(backoff.Delay(f.own.Failures, firstRetry, min(f.c.Interval, 256*firstRetry))))
	if problem.Until.After(f.nextPoll) {
		f.nextPoll = problem.Until
	}
	if problem.Until = f.nextPoll.UTC(); before != nil {
		problem.Since = before.Since
	}
	f.own.Problem, f.own.Failures, f.etag = problem, f.own.Failures+1, ""
	f.c.Log.Warn("cannot use the feed", "reason", problem.Reason, "error", problem.Message)
}

// asWaiting returns err as a part of the status.
func asWaiting(err error) *tracking.Waiting {
	w := &tracking.Waiting{Reason: reasons.Internal, Message: err.Error(), Do: "look at the log of the server", Since: time.Now().UTC()}
	var no *api.Refusal
	if errors.As(err, &no) {
		w.Reason, w.Member, w.Message, w.Do, w.Until = no.Reason, no.Member, no.Message, no.Remedy, no.Until
		if no.Err != nil {
			w.Message += ": " + no.Err.Error()
		}
	}
	return w
}

// Report is what this member tells others of the feed; nil if it follows none.
func (f *Follower) Report() *api.PeerFeed {
	if !f.Follows() {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.loadLocal()
	own := f.own
	if own.Received = f.received.Load(); f.signed != nil {
		own.Serial = f.signed.Serial
	}
	return &own
}

// Signed implements api.Feed.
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

// pollNow is poll for somebody who waits.
func (f *Follower) pollNow(ctx context.Context) {
	ctx, cancel := wait.Within(ctx, askTimeout)
	defer cancel()
	f.poll(ctx)
	f.Wake()
}

// refresh has the source asked now: by the leader, and by this member if that does not get through.
func (f *Follower) refresh(ctx context.Context) (*survey, error) {
	s, err := f.survey(ctx)
	if err != nil {
		return nil, err
	}
	if !s.view.Leads() && s.leaderFeed() != nil && !f.c.Peers.Relayed() {
		asked := f.fetchFromPeer(ctx, s, s.leaderID(), true)
		if s, err = f.survey(ctx); err != nil || asked && s.leaderFeed() != nil && s.leaderFeed().Problem == nil && s.feed != nil {
			return s, err
		}
	}
	f.pollNow(ctx)
	return f.survey(ctx)
}

// fetchFromPeer gets the feed of another member, and reports whether that is a good one.
func (f *Follower) fetchFromPeer(ctx context.Context, s *survey, id string, fresh bool) bool {
	limit := 2 * time.Second
	if fresh {
		limit += askTimeout
	}
	ctx, cancel := wait.Within(ctx, limit)
	defer cancel()
	m, _ := s.view.MemberOf(id)
	got, err := f.c.Peers.Feed(ctx, m, fresh)
	if err == nil && len(got.File) > 0 {
		if err = f.accept(got.File, got.Seen); err != nil {
			s.peerFeedProblem = asWaiting(err)
			s.peerFeedProblem.Message = "as " + id + " reports it, " + s.peerFeedProblem.Message
		}
	}
	return err == nil
}

// Available implements api.Feed.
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
	for _, r := range s.newer() {
		why := cmp.Or(s.whyNotLatest(r), s.lostVariant(r))
		if autoDownloads(s.shared.policy) {
			why = s.whyNotAutomatic(r)
		}
		status.Releases = append(status.Releases, api.FeedRelease{
			Version: r.Version, Published: r.Published, Notes: r.Notes, Required: r.Required, Waiting: why,
		})
	}
	return status, nil
}
