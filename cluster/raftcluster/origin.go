package raftcluster

import (
	"fmt"
	"strconv"

	"github.com/hashicorp/raft"
)

// An origin is what is known of how a Machine began. Raft does not tell whether it
// has restored the snapshot that it began from.
type origin struct {
	known        bool   // a snapshot was made of the Machine, or restored into it
	snapshot     uint64 // index of the one that raft has, and the Machine knows nothing of
	missesWrites bool   // a command has replaced what was never there
}

// setStartSnapshot says that raft has a snapshot up to index, 0 if it has none.
func (m *Machine) setStartSnapshot(index uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.origin.known {
		m.origin.snapshot = index
	}
}

// originKnown reports whether it is known how m began. Raft has a snapshot that m knows nothing of
// only under NoSnapshotRestoreOnStart.
func (m *Machine) originKnown() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.origin.known
}

// checkUsable returns why m cannot speak for the record, nil if it can. It needs m.mu.
//
// A host may have passed Restore over where its snapshot was older than its use of
// this package. Then all commands are in the log, and fit.
func (m *Machine) checkUsable() error {
	if o := m.origin; m.formatErr == nil && o.snapshot > 0 && (o.missesWrites || m.counter == 0) {
		return fmt.Errorf("the record was not restored, and raft began from a snapshot of entry %d: the server has to call Machine.Restore at each start, with empty data if it has none, before it creates the raft instance, even with raft's NoSnapshotRestoreOnStart: %w", o.snapshot, errRefused)
	}
	return m.formatErr
}

// lastSnapshot returns the index of the snapshot that r made or was given last.
func lastSnapshot(r *raft.Raft) uint64 {
	index, _ := strconv.ParseUint(r.Stats()["last_snapshot_index"], 10, 64)
	return index
}
