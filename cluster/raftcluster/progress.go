package raftcluster

import "github.com/hashicorp/raft"

// progress is how far a wrapped state machine is. Its own count begins anew with each
// process and each snapshot that it restores, since a plain snapshot says nothing of it.
// Raft knows more: its last snapshot is counted only after the state machine has written
// or restored it (restoreSnapshot, installSnapshot, restoreUserSnapshot and takeSnapshot
// of raft 1.7.3).
type progress struct {
	raft *raft.Raft
	fsm  *wrapped
	logs raft.LogStore
}

// applied returns an index up to which all is applied: that of the last command, or of
// the snapshot where none has followed it.
func (p progress) applied() uint64 {
	if own := p.fsm.applied.Load(); own > 0 {
		return own
	}
	return lastSnapshot(p.raft)
}

// appliedThrough reports whether everything up to index is applied. A snapshot may end with an
// entry that is raft's own, and then a leader that was restored from it names an index
// that no state machine of another member is ever given: the log tells that nothing is
// missing.
func (p progress) appliedThrough(index uint64) bool {
	// In this order: what comes meanwhile only makes the answer no.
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
