package raftnode_test

import (
	"testing"

	"github.com/hashicorp/raft"
)

// A removed member can send no raft requests, even on existing connections.
func TestRemovedMemberIsCutOff(t *testing.T) {
	s := newSite(t, nil, "a", "b", "c", "d")
	leader := s.leader()
	var removed, witness *member
	for _, m := range s.members {
		switch {
		case m == leader:
		case removed == nil:
			removed = m
		default:
			witness = m
		}
	}
	trans := s.speaker(removed.id, witness)
	defer trans.Close()
	speak := func() error {
		ask := &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte(removed.id)}}
		return trans.RequestVote(witness.id, raft.ServerAddress(witness.listener.Addr().String()), ask, &raft.RequestVoteResponse{})
	}
	if err := speak(); err != nil {
		t.Fatalf("as a member: %v", err)
	}
	if err := leader.Remove(testContext(t), removed.id); err != nil {
		t.Fatal(err)
	}
	await(t, "silence of the removed one", func() bool { return speak() != nil })
}
