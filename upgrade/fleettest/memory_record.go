package fleettest

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
)

// A value is the content of one key in the record. The zero value means that the key is absent.
type value struct {
	swap uint64 // the counter of the swap that wrote it
	data []byte // never changed
}

// revision returns the number of the write that stored v, or "" if the key has no value.
func (v value) revision() tracking.Revision {
	if v.swap == 0 {
		return ""
	}
	return tracking.Revision(strconv.FormatUint(v.swap, 10))
}

// Backup takes a snapshot of the shared upgrade state. Each call of restore resets the state to that snapshot, like a
// database failover that loses commits. No revision is issued twice, and a Wait from any earlier position reports that
// any key may have changed. Members and archives are unaffected.
func (m *Memory) Backup() (restore func()) {
	m.lock()
	defer m.mu.Unlock()
	values := maps.Clone(m.values)
	return func() {
		m.change(func() {
			m.values = maps.Clone(values)
			m.restores++
		})
	}
}

// A record is the tracking.Store that Handle.Record returns.
type record struct{ h *Handle }

func (r record) Load(ctx context.Context, key string) (data []byte, rev tracking.Revision, err error) {
	err = r.h.do(ctx, "load "+key, func() error {
		v := r.h.m.values[key]
		data, rev = bytes.Clone(v.data), v.revision()
		return tracking.Check(key, nil)
	})
	return data, rev, err
}

func (r record) Swap(ctx context.Context, key string, old tracking.Revision, data []byte) (rev tracking.Revision, err error) {
	m := r.h.m
	err = r.h.do(ctx, "swap "+key, func() error {
		if err := tracking.Check(key, data); err != nil {
			return err
		}
		if now := m.values[key].revision(); now != old {
			return fmt.Errorf("revision %q, not %q: %w", now, old, tracking.ErrConflict)
		}
		m.counter++
		m.values[key] = value{swap: m.counter, data: append([]byte{}, data...)}
		rev = m.values[key].revision()
		m.wake()
		return nil
	})
	return rev, err
}

// Wait implements tracking.Store. Its positions begin with the counts of restores and of this process's evictions, so
// that a position from before either event reports any key as changed.
func (r record) Wait(ctx context.Context, since tracking.Revision) (keys []string, now tracking.Revision, err error) {
	m := r.h.m
	for {
		var changed chan struct{}
		err := r.h.do(ctx, "wait", func() error {
			era := fmt.Sprintf("%d.%d.", m.restores, r.h.rejoins)
			now = tracking.Revision(era + strconv.FormatUint(m.counter, 10))
			if now == since {
				changed = m.changed
				return nil
			}
			counter, known := strings.CutPrefix(string(since), era)
			if seen, err := strconv.ParseUint(counter, 10, 64); known && err == nil {
				keys = m.writtenAfter(seen)
			}
			return nil
		})
		if err != nil {
			return nil, "", err
		}
		if changed == nil {
			return keys, now, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// writtenAfter returns the sorted keys that were written after swap number seen.
func (m *Memory) writtenAfter(seen uint64) (keys []string) {
	for key, v := range m.values {
		if v.swap > seen {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
