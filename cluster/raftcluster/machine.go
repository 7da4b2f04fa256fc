package raftcluster

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/tracking"
)

// A Machine is the record of package tracking as a replicated state machine. The host
// embeds it in its own. The zero value is an empty record, ready for use. All methods are
// safe for concurrent use.
//
//   - Give Apply every command that a Store has proposed, in the order of the log, and
//     return what Apply returns. StoreConfig.Wrap marks these commands among the entries
//     of your log.
//   - Keep what Snapshot returns in your snapshot, and give it to Restore.
//
// With NoSnapshotRestoreOnStart raft restores nothing at a start, and begins after its
// last snapshot. If you set it because your own state is on disk, also keep on disk what
// Snapshot returned, and give it to Restore before you make the raft. Entries that are
// applied again do no harm. If the record was not restored, the Store says so, and does
// not take it for an empty one.
type Machine struct {
	mu        sync.Mutex // never held while waiting
	counter   uint64     // swaps that were ever done
	values    map[string]value
	recent    []appliedSwap // the last swaps, oldest first
	formatErr error         // why nothing is applied any more
	origin    origin
	changed   chan struct{} // closed at the next change; nil if nobody waits
}

type value struct {
	rev  uint64
	data []byte // never changed in place
}

// A appliedSwap is a swap that was done.
type appliedSwap struct {
	id  commandID
	rev uint64 // the revision that it wrote
}

// maxRecent is how many swaps are remembered, so that one proposed again is
// answered with what it did. It is part of the state: every release must
// forget at the same entry.
const maxRecent = 256

// A outcome is what Apply returns for a command that was understood.
type outcome struct {
	rev uint64
	err error // tracking.ErrConflict, wrapped, or nil
}

// Apply applies the command in the log entry at index. It never panics, and its effect
// depends only on the commands before and this one. Return its result from your own
// Apply: Swap at the proposing member waits for it.
//
// Bytes that are no command change nothing. A command of a newer release changes nothing
// here either, but it has changed the record on other members. So from then on this
// Machine applies nothing any more and fails to Snapshot, and as a leader its Store
// answers tracking.ErrFormat. Nothing is lost: raft keeps the log while there is no
// snapshot, and the program that knows the command reads it from there. This never
// happens if each release proposes only commands that the one before it knows.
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

// swap needs m.mu.
func (m *Machine) swap(c command) outcome {
	if i := slices.IndexFunc(m.recent, func(d appliedSwap) bool { return d.id == c.id }); i >= 0 {
		return outcome{rev: m.recent[i].rev}
	}
	v, found := m.values[c.key]
	m.origin.missesWrites = m.origin.missesWrites || c.old > v.rev // revisions of a key grow
	if v.rev != c.old {
		return outcome{err: conflict(v.rev, c.old)}
	}
	m.counter++
	if !found && m.values == nil {
		m.values = map[string]value{}
	}
	m.values[c.key] = value{rev: m.counter, data: bytes.Clone(c.value)}
	m.recent = append(m.recent[max(0, len(m.recent)-maxRecent+1):], appliedSwap{c.id, m.counter})
	m.wake()
	return outcome{rev: m.counter}
}

func conflict(is, old uint64) error {
	return fmt.Errorf("revision %q, not %q: %w", revision(is), revision(old), tracking.ErrConflict)
}

// wake needs m.mu.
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

// changedSince returns the keys that have changed after since, how many swaps there
// were by now, and a channel that is closed at the next change.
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

// blank reports whether nothing was ever in m.
func (m *Machine) blank() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.counter == 0
}
