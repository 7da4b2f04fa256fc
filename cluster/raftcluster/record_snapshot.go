package raftcluster

import (
	"encoding/hex"
	"encoding/json"
	"fmt"

	"github.com/leaderlast/leaderlast/tracking"
)

// A snapshot is the serialized state of a Machine. Old and new binaries exchange snapshots, so a new format may be
// written only after an earlier release can read it.
type snapshot struct {
	Format  int                    `json:"format"`
	Counter uint64                 `json:"counter"`
	Keys    map[string]snapshotKey `json:"keys"`
	Recent  []snapshotDone         `json:"recent,omitempty"`
}

const snapshotFormat = 1

type snapshotKey struct {
	Rev   uint64 `json:"rev"`
	Value []byte `json:"value"`
}

type snapshotDone struct {
	ID  string `json:"id"`
	Rev uint64 `json:"rev"`
}

// Snapshot returns the serialized state of m, for the application to include in its raft snapshot. Equal states yield
// equal bytes. If m has met a command in a newer format, the error wraps [tracking.ErrFormat], and your own snapshot
// must fail too.
func (m *Machine) Snapshot() ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.formatErr != nil {
		return nil, fmt.Errorf("raftcluster: snapshot of the record: %w", m.formatErr)
	}
	m.origin.known = true
	s := snapshot{Format: snapshotFormat, Counter: m.counter, Keys: map[string]snapshotKey{}}
	for key, v := range m.values {
		s.Keys[key] = snapshotKey{v.rev, v.data}
	}
	for _, d := range m.recent {
		s.Recent = append(s.Recent, snapshotDone{hex.EncodeToString(d.id[:]), d.rev})
	}
	data, err := json.Marshal(s)
	if err != nil {
		return nil, fmt.Errorf("raftcluster: snapshot of the record: %w", err)
	}
	return data, nil
}

// Restore replaces the state of m with data from [Machine.Snapshot]. Empty data reset m; pass them if your snapshot
// predates your use of this package. The error wraps [tracking.ErrFormat] if the format is too new, and
// [tracking.ErrDamaged] if the data are corrupt. After an error, m is unchanged.
func (m *Machine) Restore(data []byte) error {
	var saved snapshot
	if len(data) == 0 {
		saved.Format = snapshotFormat // an empty record
	} else if err := json.Unmarshal(data, &saved); err != nil {
		return fmt.Errorf("raftcluster: restore the record: %w: %w", tracking.ErrDamaged, err)
	}
	switch {
	case saved.Format > snapshotFormat:
		return fmt.Errorf("raftcluster: restore the record: a snapshot in format %d: %w",
			saved.Format, tracking.ErrFormat)
	case saved.Format < 1:
		return fmt.Errorf("raftcluster: restore the record: a snapshot in format %d: %w",
			saved.Format, tracking.ErrDamaged)
	}

	// Validate the whole snapshot before changing m.
	restored := map[string]value{}
	for key, entry := range saved.Keys {
		// Revisions begin at 1, and the counter holds the last one that was issued.
		if entry.Rev == 0 || entry.Rev > saved.Counter {
			return fmt.Errorf("raftcluster: restore the record: revision %d of %s, of %d: %w",
				entry.Rev, key, saved.Counter, tracking.ErrDamaged)
		}
		restored[key] = value{rev: entry.Rev, data: append([]byte{}, entry.Value...)}
	}

	// The recent swaps keep a retried command from being applied twice.
	var recent []appliedSwap
	for _, swap := range saved.Recent {
		id, err := hex.DecodeString(swap.ID)
		if err != nil || len(id) != len(commandID{}) {
			return fmt.Errorf("raftcluster: restore the record: a swap called %q: %w", swap.ID, tracking.ErrDamaged)
		}
		recent = append(recent, appliedSwap{id: commandID(id), rev: swap.Rev})
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.counter = saved.Counter
	m.values = restored
	m.recent = recent
	m.formatErr = nil // forget any command in a newer format, since the snapshot replaces the whole state
	m.origin = origin{known: true}
	m.wake()
	return nil
}
