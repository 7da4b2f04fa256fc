package raftcluster

import "testing"

// The initial read of the leader must not overwrite a newer observation. Otherwise the next change would go unnoticed.
func TestLeadershipOvertaken(t *testing.T) {
	l := leadership{local: "m1", changed: make(chan struct{})}
	l.setObserved("m2") // after raft was asked, and before its answer was noted
	l.setInitial("m1")
	before, _ := l.watch()
	l.setObserved("m1")
	if after, _ := l.watch(); after == before {
		t.Error("m1 leads, and nobody is woken")
	}
}
