package raftcluster

import (
	"fmt"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/internal/backend"
)

// checkDurable returns an error that wraps backend.ErrVolatile if a restart would lose the content of a store. It knows
// only raft's own types, and cannot see through a wrapper such as raft.LogCache.
func checkDurable(logs raft.LogStore, stable raft.StableStore, snapshots raft.SnapshotStore) error {
	var volatile []string
	if _, inMemory := logs.(*raft.InmemStore); inMemory {
		volatile = append(volatile, "the log store is a raft.InmemStore")
	}
	if _, inMemory := stable.(*raft.InmemStore); inMemory {
		volatile = append(volatile, "the stable store is a raft.InmemStore")
	}

	// Raft deletes the entries that a snapshot covers, so a log on disk is not enough.
	switch snapshots.(type) {
	case *raft.InmemSnapshotStore:
		volatile = append(volatile, "the snapshot store is a raft.InmemSnapshotStore")
	case *raft.DiscardSnapshotStore:
		volatile = append(volatile, "the snapshot store is a raft.DiscardSnapshotStore")
	}

	if len(volatile) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", backend.ErrVolatile, strings.Join(volatile, ", and "))
}
