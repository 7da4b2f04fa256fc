package autoupdate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
)

// fleetKey is the key of fleetState in the record. It is separate from recordKey, whose existence means that an
// operator has made a request.
const fleetKey = "feed-memory"

// maxUnlisted is how many releases a fleet remembers besides those in the feed. The writer may have an outdated feed,
// so it cannot drop all that it does not know.
const maxUnlisted = 64

// fleetState replaces the same fields of localState in a fleet, whose machines are short-lived and may be copies from
// another fleet. Unknown fields are preserved.
type fleetState struct {
	Seen     map[string]time.Time `json:"seen"`
	Notified []string             `json:"notified"`

	fields map[string]json.RawMessage
	rev    tracking.Revision
}

// loadFleetState reads from the record when releases were first seen, and which notifications were sent. A corrupt
// value counts as empty. The error is an *api.Refusal.
func (f *Follower) loadFleetState(ctx context.Context) (m fleetState, err error) {
	data, rev, err := f.c.Tracking.Load(ctx, fleetKey)
	if err != nil {
		return m, record.Unavailable(err)
	}
	if json.Unmarshal(data, &m.fields) != nil || json.Unmarshal(data, &m) != nil {
		m = fleetState{} // starting over only delays a release and repeats a notification
	}
	m.rev = rev
	return m, nil
}

// editFleetState applies edit to the fleet's shared list of seen releases and sent notifications, and writes the result
// if edit reports a change. It retries on conflicts. Other errors are only logged, because the next round makes the
// same change.
func (f *Follower) editFleetState(ctx context.Context, edit func(*fleetState) bool) {
	m, err := f.loadFleetState(ctx)
	if err == nil && edit(&m) {
		// Merge the known fields into those that were read, so that unknown ones are preserved.
		data, _ := json.Marshal(m)
		_ = json.Unmarshal(data, &m.fields)
		data, _ = json.Marshal(m.fields)
		_, err = f.c.Tracking.Swap(ctx, fleetKey, m.rev, data)
	}
	if errors.Is(err, tracking.ErrConflict) {
		f.editFleetState(ctx, edit)
	} else if err != nil && ctx.Err() == nil {
		f.c.Log.Warn("cannot record the releases and notifications of the fleet, retrying", "error", err)
	}
}

// updateSeen updates the times at which releases were first seen from the feed of s, and reports whether they changed.
// A release's minimum age counts from that time. This copy of the feed may be outdated, so the latest maxUnlisted
// releases that it does not list are kept too.
func (m *fleetState) updateSeen(s *survey) (changed bool) {
	seen := s.firstSeen(m.Seen)
	unlisted := maps.Clone(m.Seen)
	maps.DeleteFunc(unlisted, func(key string, _ time.Time) bool {
		version, _, _ := strings.Cut(key, " ")
		return s.feed.Find(version) != nil
	})
	latestFirst := func(a, b string) int { return cmp.Or(m.Seen[b].Compare(m.Seen[a]), cmp.Compare(a, b)) }
	for _, key := range slices.SortedStableFunc(maps.Keys(unlisted), latestFirst)[:min(len(unlisted), maxUnlisted)] {
		seen[key] = m.Seen[key]
	}
	changed = !maps.EqualFunc(seen, m.Seen, time.Time.Equal)
	m.Seen = seen
	return changed
}
