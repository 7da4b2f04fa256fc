package main

import (
	"bufio"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
)

// A machine is the key-value store as a state machine: the same entries in the
// same order give the same keys and values on every member.
type machine struct {
	mu   sync.RWMutex
	data map[string]string
	sum  checksum // checksum of data; not persisted, since Restore recomputes it

	inject func(value string) (string, error) // returns the value unchanged, except in tests and the demo
}

func newMachine(inject func(value string) (string, error)) *machine {
	return &machine{data: map[string]string{}, inject: inject}
}

// Apply implements raft.FSM.
func (m *machine) Apply(l *raft.Log) any {
	c, err := parseChange(l.Data)
	if err != nil {
		return err // the same on every member
	}
	c.value, err = m.inject(c.value)
	if err != nil {
		return err
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	// The old value leaves the checksum, whether it is replaced or deleted.
	if old, ok := m.data[c.key]; ok {
		m.sum.toggle(c.key, old)
	}
	switch c.op {
	case opPut:
		m.data[c.key] = c.value
		m.sum.toggle(c.key, c.value)
	case opDelete:
		delete(m.data, c.key)
	}
	return nil
}

var _ raftcluster.Checksummer = (*machine)(nil)

// Checksum lets an upgrade compare the state of a new binary with that of the old members. No entry is applied
// meanwhile, so it returns a running sum. A release that computes the sum differently must rename the scheme.
func (m *machine) Checksum() (scheme string, sum []byte, err error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return "xor-sha256/1", slices.Clone(m.sum[:]), nil
}

// A checksum is the XOR of the hashes of all pairs. It depends only on the state, not on the changes that led there,
// so a replica that restored a snapshot has the same sum as one that applied every entry.
type checksum [sha256.Size]byte

// toggle adds a pair to the sum, or removes one that is in it.
func (c *checksum) toggle(key, value string) {
	pair := sha256.Sum256(append(appendText(nil, key), value...))
	subtle.XORBytes(c[:], c[:], pair[:])
}

func (m *machine) get(key string) (string, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	v, ok := m.data[key]
	return v, ok
}

// list returns the keys that begin with prefix, and their values.
func (m *machine) list(prefix string) map[string]string {
	m.mu.RLock()
	defer m.mu.RUnlock()
	found := map[string]string{}
	for k, v := range m.data {
		if strings.HasPrefix(k, prefix) {
			found[k] = v
		}
	}
	return found
}

func (m *machine) len() int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return len(m.data)
}

// Snapshot implements raft.FSM.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return &snapshot{maps.Clone(m.data)}, nil
}

// A snapshot is a copy of the state. It is stored as the number of keys, followed by each key and its value, both with
// a length prefix.
type snapshot struct {
	data map[string]string
}

// snapshotFormat is the first byte of a snapshot.
const snapshotFormat = 1

// Persist implements raft.FSMSnapshot.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	w := bufio.NewWriter(sink)
	w.WriteByte(snapshotFormat) // a bufio.Writer keeps its first error
	w.Write(binary.AppendUvarint(nil, uint64(len(s.data))))
	for _, key := range slices.Sorted(maps.Keys(s.data)) {
		w.Write(appendText(nil, key))
		w.Write(appendText(nil, s.data[key]))
	}

	if err := w.Flush(); err != nil {
		return errors.Join(fmt.Errorf("write the snapshot: %w", err), sink.Cancel())
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (s *snapshot) Release() {}

// Restore implements raft.FSM.
func (m *machine) Restore(from io.ReadCloser) error {
	defer from.Close()
	data, err := readSnapshot(bufio.NewReader(from))
	if err != nil {
		return fmt.Errorf("read the snapshot: %w", err)
	}

	var sum checksum
	for key, value := range data {
		sum.toggle(key, value)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.data = data
	m.sum = sum
	return nil
}

func readSnapshot(r *bufio.Reader) (map[string]string, error) {
	format, err := r.ReadByte()
	if err != nil {
		return nil, err
	}
	if format != snapshotFormat {
		return nil, fmt.Errorf("it has format %d, this program reads %d", format, snapshotFormat)
	}

	count, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	}

	data := map[string]string{}
	for range count {
		key, err := readText(r)
		if err != nil {
			return nil, err
		}
		value, err := readText(r)
		if err != nil {
			return nil, err
		}
		data[key] = value
	}
	return data, nil
}
