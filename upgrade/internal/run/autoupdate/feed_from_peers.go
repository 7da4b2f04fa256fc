package autoupdate

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// adoptNewestFeed updates this member's feed if another member reports a newer one. It fetches the feed from that
// member, or in a fleet schedules a poll of the source.
func (f *Follower) adoptNewestFeed(ctx context.Context, s *survey) {
	newest := s.memberWithNewestFeed(f.c.Self)
	if newest == f.c.Self {
		return
	}
	if !f.c.Peers.Relayed() { // outside a fleet, members reach each other directly
		f.fetchFromPeer(ctx, s, newest, false) // false: that member need not poll the source first
		return
	}

	// A fleet communicates through the record, for which a feed is too large. The loop polls the source instead, so
	// that no request waits for it.
	if s.shared.policy.Mode != api.AutoOff && f.mayPollAgain() {
		alreadyScheduled := f.behind.Swap(true)
		if !alreadyScheduled {
			f.Wake()
		}
	}
}

// memberWithNewestFeed returns the member that reports the highest serial. That is self unless another has a higher
// one.
func (s *survey) memberWithNewestFeed(self string) string {
	newest := self
	for id, report := range s.answers {
		if report.Feed != nil && report.Feed.Serial > s.answers[newest].Feed.Serial {
			newest = id
		}
	}
	return newest
}

// Report returns the state of this member's feed, for other members. It returns nil if no feed is configured.
func (f *Follower) Report() *peerapi.Feed {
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
func (f *Follower) Known() peerapi.Feed {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.known()
}

// known returns the state of this member's feed. The caller holds f.mu.
func (f *Follower) known() peerapi.Feed {
	own := f.own
	own.Received = f.received.Load()
	if f.signed != nil {
		own.Serial = f.signed.Serial
	}
	return own
}

// Signed returns this member's copy of the feed file, after a poll if fresh is set.
func (f *Follower) Signed(ctx context.Context, fresh bool) (peerapi.SignedFeed, error) {
	if err := f.checkEnabled(); err != nil {
		return peerapi.SignedFeed{}, err
	}
	if fresh {
		f.pollNow(ctx)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.loadLocal()
	return peerapi.SignedFeed{File: f.local.File, Seen: f.local.Seen}, nil
}

// fetchFromPeer fetches, verifies and stores the feed of the member id. It returns false if the request fails or the
// feed is refused. With fresh, that member polls the source first.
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
	if len(got.File) == 0 { // that member has answered, but has no feed yet
		return true
	}
	if err := f.accept(got.File, got.Seen); err != nil {
		s.peerFeedProblem = asWaiting(err)
		s.peerFeedProblem.Message = "as " + id + " reports it, " + s.peerFeedProblem.Message
		return false
	}
	return true
}
