package raftcluster

import (
	"fmt"
	"strconv"

	"github.com/hashicorp/raft"
)

// An origin detects a Machine that was not restored from the snapshot that raft started from. Raft does not report
// whether it restored that snapshot.
type origin struct {
	known        bool   // Snapshot or Restore has been called
	snapshot     uint64 // index of a raft snapshot that the Machine has not seen
	missesWrites bool   // a command expected a revision that the Machine never had
}

// setStartSnapshot records the index of the snapshot that raft started from, or 0 if none, so that checkUsable can
// detect an application that failed to restore m from it. It does nothing if m has already written or restored a
// snapshot.
func (m *Machine) setStartSnapshot(index uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.origin.known {
		m.origin.snapshot = index
	}
}

// originKnown reports whether m has written or restored a snapshot. Join uses it to detect that raft started from a
// snapshot without restoring it (NoSnapshotRestoreOnStart), which would lose the upgrade record.
func (m *Machine) originKnown() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.origin.known
}

// checkUsable returns an error if the state of m may be incomplete, because it was not restored or has met a command in
// a newer format. The caller holds m.mu.
//
// An application may skip Restore for a snapshot that predates its use of this package. That is accepted if the log has
// commands and their revisions are consistent.
func (m *Machine) checkUsable() error {
	if m.formatErr != nil {
		return m.formatErr
	}

	skippedRestore := m.origin.snapshot > 0
	incomplete := m.origin.missesWrites || m.counter == 0
	if skippedRestore && incomplete {
		return fmt.Errorf("the record was not restored, and raft began from a snapshot of entry %d: "+
			"the server has to call Machine.Restore at each start, with empty data if it has none, "+
			"before it creates the raft instance, even with raft's NoSnapshotRestoreOnStart: %w",
			m.origin.snapshot, errRefused)
	}
	return nil
}

// lastSnapshot returns the index of the last snapshot that r has taken or received, or 0 if there is none.
func lastSnapshot(r *raft.Raft) uint64 {
	index, _ := strconv.ParseUint(r.Stats()["last_snapshot_index"], 10, 64)
	return index
}
