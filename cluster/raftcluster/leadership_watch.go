package raftcluster

import (
	"sync"

	"github.com/hashicorp/raft"
)

// leadership tracks the leader through raft's observations. They are only hints: a woken goroutine must check raft's
// state itself.
type leadership struct {
	local raft.ServerID

	mu       sync.Mutex
	leader   raft.ServerID // the last known leader; not reset while there is none
	leads    bool          // the local member is the leader
	changes  uint64        // how often leader or leads has changed
	observed bool          // an observation has arrived
	changed  chan struct{} // closed at the next observation
}

// observe subscribes to the leader changes of r. It handles them in the observer's filter, which raft calls
// synchronously, so that no full channel can drop one. The filter never blocks, so it does not delay raft.
func (l *leadership) observe(r *raft.Raft, local raft.ServerID) {
	l.local = local
	l.changed = make(chan struct{})
	r.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		if o, ok := o.Data.(raft.LeaderObservation); ok {
			l.setObserved(o.LeaderID)
		}
		return false
	}))
	_, leader := r.LeaderWithID()
	l.setInitial(leader)
}

// setInitial records the leader that was read at startup, unless raft has meanwhile reported a leader change, which is
// newer.
func (l *leadership) setInitial(leader raft.ServerID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.observed {
		l.note(leader)
	}
}

// setObserved records the leader that raft has just reported, or "" if there is none. On a follower, the gap between
// two leaders does not count as a change.
func (l *leadership) setObserved(leader raft.ServerID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.observed = true
	l.note(leader)
}

// note updates the leader and the change count, and wakes all waiters. The caller holds l.mu.
func (l *leadership) note(leader raft.ServerID) {
	leads := leader == l.local
	newLeader := leader != "" && leader != l.leader
	if leads != l.leads || newLeader {
		l.changes++
	}

	l.leads = leads
	if leader != "" {
		l.leader = leader
	}

	close(l.changed)
	l.changed = make(chan struct{})
}

// watch returns how often leadership has changed, and a channel that is closed when raft next reports a new leader or
// the loss of one.
func (l *leadership) watch() (changes uint64, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.changes, l.changed
}

// LeaderChanged returns a channel that is closed when raft next reports another leader, or none. Use it when forwarding
// your own writes to the leader: get the channel before each attempt, and retry as soon as it is closed.
func (m *Member) LeaderChanged() <-chan struct{} {
	_, changed := m.leadership.watch()
	return changed
}
