package raftcluster

import "github.com/hashicorp/raft"

// progress determines how much of the log a wrapped state machine has applied. The wrapper's own index resets at each
// start and restore, because the application's snapshots do not contain it. Raft's last snapshot index fills that gap:
// it advances only after the state machine has written or restored the snapshot (restoreSnapshot, installSnapshot,
// restoreUserSnapshot and takeSnapshot in raft 1.7.3).
type progress struct {
	raft *raft.Raft
	fsm  *wrapped
	logs raft.LogStore
}

// applied returns the index of the last applied command or, if none has followed the last snapshot, the index of that
// snapshot.
func (p progress) applied() uint64 {
	if own := p.fsm.applied.Load(); own > 0 {
		return own
	}
	return lastSnapshot(p.raft)
}

// appliedThrough reports whether every command up to index has been applied. A leader that was restored from a snapshot
// may name the index of an internal raft entry, which no state machine ever sees. The log then shows whether any
// command is missing.
func (p progress) appliedThrough(index uint64) bool {
	// Read these first, so that concurrent progress can only cause a false negative.
	from := max(p.fsm.applied.Load(), lastSnapshot(p.raft))
	if from >= index {
		return true
	}
	if p.raft.AppliedIndex() < index {
		return false // it may not even be committed
	}
	for i := from + 1; i <= index; i++ {
		var l raft.Log
		if err := p.logs.GetLog(i, &l); err != nil || l.Type == raft.LogCommand {
			return false
		}
	}
	return true
}
