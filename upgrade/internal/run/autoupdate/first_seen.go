package autoupdate

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

func latestOf(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// firstSeen returns the time since which each release has been continuously offered, keyed by seenKey. The minimum age
// for an automatic update counts from that time. stored is an earlier result.
func (x *facts) firstSeen(stored map[string]time.Time) map[string]time.Time {
	seen := map[string]time.Time{}
	for _, release := range x.feed.Releases {
		offered := !release.Paused && release.Withdrawn == "" && release.In(x.shared.policy.Channel)
		if !offered {
			continue
		}

		key := seenKey(release)
		seen[key] = x.offeredSince(release, stored[key])

		// Make the clock remember the result, so that its age runs from now even if the wall clock steps.
		x.clock.Correct(seen[key])
	}
	return seen
}

// offeredSince returns the time since which release has been offered, corrected for steps of the wall clock. stored is
// the earlier result, or zero for a new release. The correction never goes back to before the release was published,
// or before a feed offered it.
func (x *facts) offeredSince(release feed.Release, stored time.Time) time.Time {
	if stored.IsZero() {
		return latestOf(x.clock.Correct(x.now), x.feed.Issued, release.Published)
	}

	firstOffered := x.feed.Issued
	if stored.Before(firstOffered) { // an earlier feed offered the release
		firstOffered = stored
	}
	return latestOf(x.clock.Correct(stored), firstOffered, release.Published)
}

// updateFirstSeen stores when each offered release was first seen, which is when its minimum age begins. In a fleet
// only the leader does so, because other members may have an outdated feed or a different clock.
func (f *Follower) updateFirstSeen(ctx context.Context, s *survey) {
	if s.feed == nil {
		return
	}
	if s.view.Fleet {
		f.updateFirstSeenInRecord(ctx, s)
	} else {
		f.updateFirstSeenInFile(s)
	}
}

// updateFirstSeenInRecord has a fleet's leader write the times to the record, if they have changed.
func (f *Follower) updateFirstSeenInRecord(ctx context.Context, s *survey) {
	known := s.fleet // update a copy first, to see whether the record needs a write
	if s.view.Leads() && known.updateSeen(s) {
		f.editFleetState(ctx, func(m *fleetState) bool { return m.updateSeen(s) })
	}
}

// updateFirstSeenInFile writes the times to this machine's state file, if they have changed.
func (f *Follower) updateFirstSeenInFile(s *survey) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.signed == nil || f.signed.Serial != s.feed.Serial { // the feed has changed since s, so wait for the next round
		return
	}
	seen := s.firstSeen(f.local.Seen)
	if !maps.EqualFunc(seen, f.local.Seen, time.Time.Equal) {
		f.local.Seen = seen
		f.stored = f.saveLocal() == nil
	}
}

// correctTimes protects the waiting periods of automatic updates against steps of the wall clock. It passes the
// timestamps of newer releases to s.clock, which remembers each one and measures its age monotonically from then on, so
// the results are not needed here. It also corrects the retry time of a failed download.
func (s *survey) correctTimes() {
	for _, r := range s.newer() {
		s.clock.Correct(r.Published)
		s.clock.Correct(s.seen[seenKey(r)])
	}
	if j := s.shared.Download; j != nil && j.Failed != nil && !j.Failed.Until.IsZero() {
		j.Failed.Until = j.Failed.Until.Add(s.clock.Correct(j.Failed.Since).Sub(j.Failed.Since))
	}
}

// seenKey identifies a release together with its archives and channels, so that the minimum age starts again when a
// release is changed or promoted.
func seenKey(r feed.Release) string {
	h := sha256.New()
	for _, a := range r.Archives {
		fmt.Fprintln(h, a.SHA256)
	}
	fmt.Fprintln(h, r.Channels)
	return fmt.Sprintf("%s %x", r.Version, h.Sum(nil)[:8])
}

// mergeSeen returns when each release of incoming was first seen, from this machine's times and those of another
// member. It omits paused releases, and those that neither has seen. The caller holds f.mu.
func (f *Follower) mergeSeen(incoming *feed.Signed, peerSeen map[string]time.Time) map[string]time.Time {
	replacesFeed := f.signed != nil && f.signed.Serial != incoming.Serial
	merged := map[string]time.Time{}
	for _, release := range incoming.Releases {
		key := seenKey(release)
		// The later time wins: one of the two members may have missed a pause, or have a library that counts it.
		at := latestOf(f.local.Seen[key], peerSeen[key])
		if at.IsZero() || release.Paused {
			continue
		}

		// This machine has not seen the release in its earlier feed, so its age cannot predate the new one.
		if replacesFeed && f.local.Seen[key].IsZero() {
			at = latestOf(at, incoming.Issued)
		}
		merged[key] = at
	}
	return merged
}
