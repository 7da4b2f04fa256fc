package follow

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/record"
)

// fleetKey is that of fleetMemory in the record. It is separate from recordKey, whose existence means that an operator
// has made a request.
const fleetKey = "feed-memory"

// maxUnlisted is how many releases a fleet remembers besides those in the feed. The writer may have an outdated feed,
// so it cannot drop all that it does not know.
const maxUnlisted = 64

// fleetMemory replaces the same fields of memory in a fleet, whose machines are short-lived and may be copies from
// another fleet. Fields of later versions are kept.
type fleetMemory struct {
	Seen     map[string]time.Time `json:"seen"`
	Notified []string             `json:"notified"`

	fields map[string]json.RawMessage
	rev    tracking.Revision
}

// loadFleetMemory reads the value. The error is a refusal.
func (f *Follower) loadFleetMemory(ctx context.Context) (m fleetMemory, err error) {
	data, rev, err := f.c.Tracking.Load(ctx, fleetKey)
	if err != nil {
		return m, record.Unavailable(err)
	}
	if json.Unmarshal(data, &m.fields) != nil || json.Unmarshal(data, &m) != nil {
		m = fleetMemory{} // to start over only delays a release, and repeats a notice
	}
	m.rev = rev
	return m, nil
}

// editFleetMemory writes what edit makes of the value, if that reports a change. After a failure the next round finds
// the same change due.
func (f *Follower) editFleetMemory(ctx context.Context, edit func(*fleetMemory) bool) {
	m, err := f.loadFleetMemory(ctx)
	if err == nil && edit(&m) {
		data, _ := json.Marshal(m)
		_ = json.Unmarshal(data, &m.fields)
		data, _ = json.Marshal(m.fields)
		_, err = f.c.Tracking.Swap(ctx, fleetKey, m.rev, data)
	}
	if errors.Is(err, tracking.ErrConflict) {
		f.editFleetMemory(ctx, edit)
	} else if err != nil && ctx.Err() == nil {
		f.c.Log.Warn("cannot record the releases and notifications of the fleet, retrying", "error", err)
	}
}

// noteSeen starts the minimum age of the releases that are new to a fleet.
func (f *Follower) noteSeen(ctx context.Context, s *survey) {
	if known := s.fleet; s.view.Fleet && s.feed != nil && known.see(s) {
		f.editFleetMemory(ctx, func(m *fleetMemory) bool { return m.see(s) })
	}
}

// see replaces Seen by a map that has all releases of s, and reports whether any was missing.
func (m *fleetMemory) see(s *survey) (added bool) {
	seen := map[string]time.Time{}
	for _, r := range s.feed.Releases {
		key := seenKey(r)
		if seen[key] = m.Seen[key]; seen[key].IsZero() {
			seen[key], added = s.now.UTC(), true
		}
	}
	limit := len(seen) + maxUnlisted
	latestFirst := func(a, b string) int { return m.Seen[b].Compare(m.Seen[a]) }
	for _, key := range slices.SortedFunc(maps.Keys(m.Seen), latestFirst) {
		if len(seen) < limit && seen[key].IsZero() {
			seen[key] = m.Seen[key]
		}
	}
	m.Seen = seen
	return added
}
