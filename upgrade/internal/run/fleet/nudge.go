package fleet

import (
	"context"
	"errors"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// The keys that stand in for requests.
const (
	keyNudge  = "look"
	keyAsk    = "ask"
	keyAnswer = "answer/"
)

// nudgeKey is the key that nudges the member id. Members share these keys, so none is left behind.
func nudgeKey(id string) string {
	return keyNudge + "/" + strconv.Itoa(int(crc32.ChecksumIEEE([]byte(id))%1024))
}

// retryPause is the time between two tries while the backend is away.
const retryPause = time.Second

// nudges are the keys that are still to be written.
type nudges struct {
	added chan struct{}

	mu   sync.Mutex
	keys map[string]bool
}

func (n *nudges) add(keys ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, key := range keys {
		if n.keys == nil {
			n.keys = map[string]bool{}
		}
		n.keys[key] = true
		select {
		case n.added <- struct{}{}:
		default:
		}
	}
}

// flush writes the keys. Those that it could not write stay.
func (n *nudges) flush(ctx context.Context, store tracking.Store) error {
	n.mu.Lock()
	keys := slices.Sorted(maps.Keys(n.keys))
	clear(n.keys)
	n.mu.Unlock()
	for i, key := range keys {
		_, rev, err := store.Load(ctx, key)
		if err == nil {
			_, err = store.Swap(ctx, key, rev, nil)
		}
		if err != nil && !errors.Is(err, tracking.ErrConflict) { // somebody else has just nudged
			n.add(keys[i:]...)
			return err
		}
	}
	return nil
}

// keysToNudge returns the keys of those who have to look, now that next has replaced old. Members follow the run
// by themselves, except while it works or some catch up.
func keysToNudge(old, next tracking.Run) (keys []string) {
	catching := len(old.Fleet.CatchingUp) > 0
	if old.Status != tracking.Working && !catching {
		return nil
	}
	if old.ID != next.ID || old.Status != next.Status || old.Wish != next.Wish || old.Takeover != next.Takeover ||
		old.Fleet.Oldest != next.Fleet.Oldest || old.Fleet.Halted != next.Fleet.Halted || !old.Committed.Equal(next.Committed) ||
		catching && len(next.Fleet.CatchingUp) == 0 {
		return []string{keyNudge}
	}
	for _, t := range next.Turns {
		switch was := old.Turn(t.Member); {
		case was == nil:
			keys = append(keys, nudgeKey(t.Member))
		case t.To != "" && t.To != was.To:
			keys = append(keys, nudgeKey(t.To))
		}
	}
	for _, id := range next.Wave.Next {
		if !slices.Contains(old.Wave.Next, id) {
			keys = append(keys, nudgeKey(id))
		}
	}
	for _, id := range next.Fetch.Members {
		if !slices.Contains(old.Fetch.Members, id) {
			keys = append(keys, nudgeKey(id))
		}
	}
	return keys
}

// Swapped is told of each swap of the run by this process.
func (m *Member) Swapped(old, next tracking.Run) { m.nudges.add(keysToNudge(old, next)...) }

// NudgeAll implements peer.Relay.
func (m *Member) NudgeAll() { m.nudges.add(keyNudge) }

func (m *Member) sendNudges(ctx context.Context) {
	for {
		select {
		case <-m.nudges.added:
		case <-ctx.Done():
			return
		}
		if m.nudges.flush(ctx, m.backend.Record()) != nil {
			wait.For(ctx, retryPause)
		}
	}
}

// listen follows the names of the keys that change, until ctx is done.
func (m *Member) listen(ctx context.Context) {
	var position tracking.Revision
	answers := newAnswerer(m)
	defer answers.all.Wait()
	for ctx.Err() == nil {
		keys, now, err := m.backend.Record().Wait(ctx, position)
		changed := func(key string) bool { return keys == nil || slices.Contains(keys, key) }
		if err == nil && (changed(keyNudge) || changed(nudgeKey(m.id))) && position != "" {
			m.Look()
		}
		if err == nil && changed(keyAsk) {
			err = answers.answerNew(ctx)
		}
		if err != nil {
			m.checkPoolError(err)
			wait.For(ctx, retryPause)
			continue
		}
		position = now
	}
}

// The times between two looks of a member whose turn is announced, and of a leader with turns of a wave in flight.
const (
	nextWaveInterval = time.Second
	leaderInterval   = 200 * time.Millisecond
)

// pollDuringWaves looks for news more often than the heartbeats bring them, while a wave would wait for this member, until ctx
// is done. In a large fleet the next heartbeat may be most of a minute away.
func (m *Member) pollDuringWaves(ctx context.Context) {
	var seen *tracking.Revision // of this member's key for nudges
	for pause := nextWaveInterval; wait.For(ctx, pause) == nil; {
		v := m.lastView()
		switch pause = nextWaveInterval; {
		case v.StagedInStore() != nil && (v.Uploader() == m.id || v.Leads()):
			pause = leaderInterval
			m.finishStaging(ctx, v.Run)
		case v.Leads() && (v.InWaves() && len(v.Run.Turns) > 0 || awaitsFetches(v)):
			pause = leaderInterval
			_, _, _ = m.backend.Record().Wait(ctx, "") // the backend finds out what has changed, and tells the loop
		case v.ComesNext():
			if _, rev, err := m.backend.Record().Load(ctx, nudgeKey(m.id)); err == nil && (seen == nil || *seen != rev) {
				seen = &rev
				m.Look()
			}
		default:
			seen = nil
		}
	}
}

// awaitsFetches reports whether the leader may be waiting for the checks of members that it has admitted.
func awaitsFetches(v decide.View) bool {
	return v.FetchesByWave() && v.Run.Status == tracking.Working && v.Run.Wish == tracking.Go
}
