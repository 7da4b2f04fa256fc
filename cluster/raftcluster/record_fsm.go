package raftcluster

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/tracking"
)

// A Machine is the replicated state machine that holds the shared upgrade state (the record). The application embeds it
// in its own raft.FSM. The zero value is empty and ready to use. All methods are safe for concurrent use.
//
//   - Pass every command that a [Store] has proposed to [Machine.Apply], in log order, and return the result.
//     [StoreConfig.Wrap] marks these commands among your own entries.
//   - Store the result of [Machine.Snapshot] in your snapshot, and pass it to [Machine.Restore].
//
// With NoSnapshotRestoreOnStart, raft restores nothing at startup, and replays only the entries after its last
// snapshot. If you set it because your state is on disk, keep the result of Snapshot on disk too, and pass it to
// Restore before raft.NewRaft. Applying entries again is harmless. If the record was not restored, the Store returns
// errors rather than treat it as empty.
type Machine struct {
	mu        sync.Mutex // never held while waiting
	counter   uint64     // number of successful swaps
	values    map[string]value
	recent    []appliedSwap // the last swaps, oldest first
	formatErr error         // set by a command in a newer format; stops all further commands
	origin    origin
	changed   chan struct{} // closed at the next change; nil if there are no waiters
}

type value struct {
	rev  uint64
	data []byte // never changed in place
}

// An appliedSwap records a successful swap, for deduplication.
type appliedSwap struct {
	id  commandID
	rev uint64 // the revision that it wrote
}

// maxRecent is how many swaps are remembered, so that a repeated proposal gets its original result. It affects the
// replicated state, so it must be the same in every library version.
const maxRecent = 256

// An outcome is the result of Machine.Apply.
type outcome struct {
	rev uint64
	err error // nil, or why the command was rejected, such as tracking.ErrConflict
}

// Apply applies the command data from the raft log entry at index. It is deterministic, and never panics. Return its
// result from your own Apply, because [Store.Swap] waits for it.
//
// Data that are not a command change nothing. A command in a newer format also changes nothing here, but has changed
// the state of other members. The Machine therefore stops: it applies no further commands, Snapshot fails, and as the
// leader its Store returns [tracking.ErrFormat]. Nothing is lost, because raft keeps the log while there is no
// snapshot, and a newer binary replays it. This never happens if each release proposes only commands that its
// predecessor knows.
func (m *Machine) Apply(index uint64, data []byte) any {
	c, err := decodeCommand(data)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.formatErr == nil && errors.Is(err, tracking.ErrFormat) {
		m.formatErr = fmt.Errorf("log entry %d: %w; the record is updated again when this member runs that release", index, err)
		m.wake()
	}
	switch {
	case m.formatErr != nil:
		return outcome{err: m.formatErr}
	case err != nil:
		return outcome{err: fmt.Errorf("log entry %d: %w", index, err)}
	}
	return m.swap(c)
}

// swap applies a compare-and-swap from the raft log. A retry may put a command into the log twice, so one that has
// recently succeeded only gets its original result. The caller holds m.mu.
func (m *Machine) swap(c command) outcome {
	if i := slices.IndexFunc(m.recent, func(d appliedSwap) bool { return d.id == c.id }); i >= 0 {
		return outcome{rev: m.recent[i].rev}
	}

	// c.old is the revision that the writer has read, and expects the key to have still.
	current := m.values[c.key]
	if c.old > current.rev {
		// The revisions of a key grow, and the writer saw a later one than m has. So m lacks writes, perhaps of a
		// snapshot it never restored.
		m.origin.missesWrites = true
	}
	if current.rev != c.old {
		return outcome{err: conflict(current.rev, c.old)}
	}

	m.counter++
	if m.values == nil {
		m.values = map[string]value{}
	}
	m.values[c.key] = value{rev: m.counter, data: bytes.Clone(c.value)}
	m.rememberSwap(appliedSwap{id: c.id, rev: m.counter})
	m.wake()
	return outcome{rev: m.counter}
}

// rememberSwap adds swap to the recent ones, and forgets the oldest beyond maxRecent. The caller holds m.mu.
func (m *Machine) rememberSwap(swap appliedSwap) {
	forgotten := max(0, len(m.recent)-maxRecent+1)
	m.recent = append(m.recent[forgotten:], swap)
}

// conflict returns the error for a swap that expected the revision old, but found another.
func conflict(is, old uint64) error {
	return fmt.Errorf("revision %q, not %q: %w", revision(is), revision(old), tracking.ErrConflict)
}

// wake notifies the goroutines that wait for a change. The caller holds m.mu.
func (m *Machine) wake() {
	if m.changed != nil {
		close(m.changed)
		m.changed = nil
	}
}

// load returns the value of key. The slice must not be changed.
func (m *Machine) load(key string) (value, bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v, found := m.values[key]
	return v, found, m.checkUsable()
}

// changedSince returns the keys written after the revision since, the current revision, and a channel that is closed at
// the next change.
func (m *Machine) changedSince(since uint64) (keys []string, now uint64, changed <-chan struct{}, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for key, v := range m.values {
		if v.rev > since {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	if m.changed == nil {
		m.changed = make(chan struct{})
	}
	return keys, m.counter, m.changed, m.checkUsable()
}

// blank reports whether no key was ever written.
func (m *Machine) blank() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.counter == 0
}
