package events

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

const (
	recordKey  = "outbox"
	maxPending = 40  // messages; with the longest texts they still fit into a value
	maxSeen    = 256 // IDs
)

// A message is a notification for either the Ended or the Notify hook.
type message struct {
	ID     string           `json:"id"`
	End    *tracking.Ending `json:"end,omitempty"`
	Notice *api.Notice      `json:"notice,omitempty"`

	stored json.RawMessage // the original JSON, including unknown fields
}

type plainMessage message

// MarshalJSON encodes m. A message that was decoded keeps its original JSON, so that fields from newer library versions
// survive.
func (m message) MarshalJSON() ([]byte, error) {
	if m.stored != nil {
		return m.stored, nil
	}
	return json.Marshal(plainMessage(m))
}

// UnmarshalJSON decodes m, and keeps the original JSON so that unknown fields can be written back.
func (m *message) UnmarshalJSON(data []byte) error {
	m.stored = slices.Clone(data)
	return json.Unmarshal(data, (*plainMessage)(m))
}

// storedOutbox is the value under recordKey.
type storedOutbox struct {
	Format  int       `json:"format"`
	Pending []message `json:"pending"` // oldest first
	Seen    []string  `json:"seen"`    // IDs of recent messages, delivered or not, which are not added again
}

// An outbox holds the messages that are not delivered yet. Its changes are in memory until sync has written them. It is
// safe for concurrent use.
type outbox struct {
	store tracking.Store
	log   Logger

	mu      sync.Mutex
	known   []string  // IDs recently passed to add
	added   []message // not yet written to the record
	removed []string  // likewise
}

// add queues the notification m, to be written to the shared record by the next sync. It returns false, and does
// nothing, if this process has added m before.
func (o *outbox) add(m message) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if slices.Contains(o.known, m.ID) {
		return false
	}
	o.known = lastN(append(o.known, m.ID), maxSeen)
	o.added = lastN(append(o.added, m), maxPending)
	return true
}

// remove marks the notification id as done, so that the next sync deletes it from the shared record.
func (o *outbox) remove(id string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !slices.Contains(o.removed, id) {
		o.removed = lastN(append(o.removed, id), maxSeen)
	}
}

// sync writes this process's queued changes to the record, and returns the pending messages. It returns them even if
// the write fails, so that a full disk does not suppress notifications.
func (o *outbox) sync(ctx context.Context) ([]message, error) {
	for {
		o.mu.Lock()
		added := slices.Clone(o.added)
		removed := slices.Clone(o.removed)
		o.mu.Unlock()

		pending, err := o.write(ctx, added, removed)
		if errors.Is(err, tracking.ErrConflict) {
			continue
		}
		if err == nil {
			o.forgetWritten(added, removed)
		}
		return pending, err
	}
}

// forgetWritten drops the queued changes that are now in the record, and keeps those that were queued meanwhile.
func (o *outbox) forgetWritten(added []message, removed []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.added = slices.DeleteFunc(o.added, func(m message) bool {
		return slices.ContainsFunc(added, func(a message) bool { return a.ID == m.ID })
	})
	o.removed = slices.DeleteFunc(o.removed, func(id string) bool { return slices.Contains(removed, id) })
}

// write makes one compare-and-swap attempt to add and remove messages in the stored outbox, and returns the pending
// messages.
func (o *outbox) write(ctx context.Context, added []message, removed []string) ([]message, error) {
	data, rev, err := o.store.Load(ctx, recordKey)
	if err != nil {
		return nil, fmt.Errorf("upgrade: read the outbox: %w", err)
	}
	stored, fields := decodeOutbox(data)

	changed, dropped := stored.apply(added, removed)
	if !changed {
		return stored.Pending, nil
	}
	if stored.Format > runstate.Format {
		return stored.Pending, fmt.Errorf("upgrade: the outbox has the format %d: %w", stored.Format, tracking.ErrFormat)
	}

	// Replace only the known fields, so that those of a newer library version survive.
	fields["format"] = runstate.Format
	fields["pending"] = stored.Pending
	fields["seen"] = stored.Seen
	data, err = json.Marshal(fields)
	if err == nil {
		_, err = o.store.Swap(ctx, recordKey, rev, data)
	}
	if err != nil {
		return stored.Pending, fmt.Errorf("upgrade: write the outbox: %w", err)
	}

	for _, id := range dropped {
		o.log.Warn("too many notifications are not delivered, giving up the oldest", "id", id)
	}
	return stored.Pending, nil
}

// decodeOutbox decodes the stored outbox. If that is missing, damaged or in a newer format, it counts as empty. fields
// holds all JSON fields, including unknown ones, and is never nil.
func decodeOutbox(data []byte) (stored storedOutbox, fields map[string]any) {
	if json.Unmarshal(data, &fields) != nil || fields == nil {
		fields = map[string]any{}
	}
	if err := json.Unmarshal(data, &stored); err != nil || stored.Format > runstate.Format {
		stored = storedOutbox{Format: stored.Format}
	}
	return stored, fields
}

// apply appends the messages in added that are new, and deletes those in removed. Beyond maxPending, it drops the
// oldest notices, and results of runs only if no notice is left. It returns the dropped IDs.
func (s *storedOutbox) apply(added []message, removed []string) (changed bool, dropped []string) {
	for _, m := range added {
		if !slices.Contains(s.Seen, m.ID) {
			s.Pending = append(s.Pending, m)
			s.Seen = lastN(append(s.Seen, m.ID), maxSeen)
			changed = true
		}
	}

	before := len(s.Pending)
	s.Pending = slices.DeleteFunc(s.Pending, func(m message) bool { return slices.Contains(removed, m.ID) })

	dropped = s.dropExcess()
	return changed || len(s.Pending) != before, dropped
}

// dropExcess shortens s.Pending to maxPending, and returns the dropped IDs. It drops the oldest notices first.
func (s *storedOutbox) dropExcess() (dropped []string) {
	isNotice := func(m message) bool { return m.End == nil }
	for len(s.Pending) > maxPending {
		i := slices.IndexFunc(s.Pending, isNotice)
		if i < 0 {
			i = 0 // only results of runs are left
		}
		dropped = append(dropped, s.Pending[i].ID)
		s.Pending = slices.Delete(s.Pending, i, i+1)
	}
	return dropped
}

func lastN[T any](all []T, n int) []T { return all[max(0, len(all)-n):] }
