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

// Members write these keys in the record instead of sending requests to each other.
const (
	keyNudge  = "look"
	keyAsk    = "ask"
	keyAnswer = "answer/"
)

// nudgeKey returns the key whose write makes the member id reread the record. IDs are hashed onto a fixed set of keys,
// so departed members leave no keys behind.
func nudgeKey(id string) string {
	return keyNudge + "/" + strconv.Itoa(int(crc32.ChecksumIEEE([]byte(id))%1024))
}

// retryPause is the delay between attempts while the backend is unreachable.
const retryPause = time.Second

// nudges is the set of keys that still have to be written to make other members reread the record.
type nudges struct {
	added chan struct{}

	mu   sync.Mutex
	keys map[string]bool
}

// add queues keys to be written to the shared record in the background. Each write wakes the members that watch that
// key.
func (n *nudges) add(keys ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, key := range keys {
		if n.keys == nil {
			n.keys = map[string]bool{}
		}
		n.keys[key] = true
		wait.Signal(n.added)
	}
}

// flush writes an empty value to each queued key, which wakes the members that watch it. After an error, the unwritten
// keys stay queued.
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
		if err != nil && !errors.Is(err, tracking.ErrConflict) { // a conflict means that another member has just nudged
			n.add(keys[i:]...)
			return err
		}
	}
	return nil
}

// keysToNudge returns the keys to write so that the members affected by the change from old to next reread the record.
// Nudges are needed only while a run is working or members catch up. At other times, every member watches the run.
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

// Swapped is called each time this process replaces the run in the record. It notifies the affected members.
func (m *Member) Swapped(old, next tracking.Run) { m.nudges.add(keysToNudge(old, next)...) }

// NudgeAll makes all members reread the record. It implements peer.Relay.
func (m *Member) NudgeAll() { m.nudges.add(keyNudge) }

// sendNudges wakes other members by writing the queued keys, which they watch, to the shared record. It retries
// failures, and runs until ctx is done.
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

// listen watches the record for changed keys until ctx is done. It makes the engine reread the record when another
// member signals a change (a nudge), and answers other members' requests, such as to run checks.
func (m *Member) listen(ctx context.Context) {
	var position tracking.Revision
	answers := &answerer{member: m}
	defer answers.all.Wait()
	for ctx.Err() == nil {
		keys, now, err := m.backend.Record().Wait(ctx, position)
		changed := func(key string) bool { return keys == nil || slices.Contains(keys, key) }
		if err == nil && (changed(keyNudge) || changed(nudgeKey(m.id))) && position != "" {
			m.Reread()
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

// The polling intervals of a member in the next wave, and of a leader while a wave is in progress.
const (
	nextWaveInterval = time.Second
	leaderInterval   = 200 * time.Millisecond
)

// pollDuringWaves polls the record frequently whenever a wave, a batch of members that upgrade together, would
// otherwise wait for this member, until ctx is done. Changes normally arrive with heartbeats, which can be most of a
// minute apart in a large fleet.
func (m *Member) pollDuringWaves(ctx context.Context) {
	var seen *tracking.Revision // the last revision of this member's nudge key
	for pause := nextWaveInterval; wait.For(ctx, pause) == nil; {
		v := m.lastView()
		switch pause = nextWaveInterval; {
		case v.StagedInStore() != nil && (v.Uploader() == m.id || v.Leads()):
			pause = leaderInterval
			m.finishStaging(ctx, v.Run)
		case v.Leads() && (v.InWaves() && len(v.Run.Turns) > 0 || awaitsFetches(&v)):
			pause = leaderInterval
			_, _, _ = m.backend.Record().Wait(ctx, "") // makes the backend check for changes and wake the loop
		case v.ComesNext():
			if _, rev, err := m.backend.Record().Load(ctx, nudgeKey(m.id)); err == nil && (seen == nil || *seen != rev) {
				seen = &rev
				m.Reread()
			}
		default:
			seen = nil
		}
	}
}

// awaitsFetches reports whether the leader may be waiting for members to fetch the archive and run their checks. That
// happens in an active run whose members delay the download until their wave. The leader then polls more often.
func awaitsFetches(v *decide.View) bool {
	return v.FetchesByWave() && v.Run.Status == tracking.Working && v.Run.Wish == tracking.Go
}
