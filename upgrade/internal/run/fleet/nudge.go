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

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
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
func keysToNudge(old, next runstate.Run) (keys []string) {
	if old.Status != tracking.Working && len(old.Fleet.CatchingUp) == 0 {
		return nil
	}
	if concernsAll(&old, &next) {
		return []string{keyNudge}
	}

	// Nudge the members that get a turn, or that a turn newly names as the target of a leadership transfer.
	for _, turn := range next.Turns {
		oldTurn := old.Turn(turn.Member)
		if oldTurn == nil {
			keys = append(keys, nudgeKey(turn.Member))
		} else if turn.To != "" && turn.To != oldTurn.To {
			keys = append(keys, nudgeKey(turn.To))
		}
	}

	// Nudge the members that are newly in the next wave, or are to fetch the archive.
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

// concernsAll reports whether every member has to learn of the change from old to next.
func concernsAll(old, next *runstate.Run) bool {
	if old.ID != next.ID || old.Status != next.Status || old.Wish != next.Wish {
		return true
	}
	if old.Takeover != next.Takeover || !old.Committed.Equal(next.Committed) {
		return true
	}
	if old.Fleet.Oldest != next.Fleet.Oldest || old.Fleet.Halted != next.Fleet.Halted {
		return true
	}
	allCaughtUp := len(old.Fleet.CatchingUp) > 0 && len(next.Fleet.CatchingUp) == 0
	return allCaughtUp
}

// Swapped is called each time this process replaces the run in the record. It notifies the affected members.
func (m *Member) Swapped(old, next runstate.Run) { m.nudges.add(keysToNudge(old, next)...) }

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
	answers := &answerer{member: m}
	defer answers.all.Wait()

	var position tracking.Revision
	for ctx.Err() == nil {
		next, err := m.handleChanges(ctx, position, answers)
		if err != nil {
			m.checkPoolError(err)
			wait.For(ctx, retryPause)
			continue
		}
		position = next
	}
}

// handleChanges waits for changes of the record after the position since, acts on them, and returns the new position.
func (m *Member) handleChanges(ctx context.Context, since tracking.Revision,
	answers *answerer) (tracking.Revision, error) {
	keys, position, err := m.backend.Record().Wait(ctx, since)
	if err != nil {
		return "", err
	}

	nudged := mayHaveChanged(keys, keyNudge) || mayHaveChanged(keys, nudgeKey(m.id))
	if nudged && since != "" { // the first call only establishes the position
		m.Reread()
	}
	if mayHaveChanged(keys, keyAsk) {
		return position, answers.answerNew(ctx)
	}
	return position, nil
}

// mayHaveChanged reports whether changed, a result of tracking.Store.Wait, covers key. Nil covers all keys.
func mayHaveChanged(changed []string, key string) bool {
	return changed == nil || slices.Contains(changed, key)
}
