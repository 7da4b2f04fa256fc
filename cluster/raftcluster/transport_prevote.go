package raftcluster

import (
	"errors"
	"io"

	"github.com/hashicorp/raft"
)

// RequestPreVote implements raft.WithPreVote. A member with raft 1.6 or older counts as granting the pre-vote, so that
// the real election decides. Raft intends the same, but does not recognize such a member, which just closes the
// connection. A cluster of old and new members could then stay without a leader while one member is down.
func (t *Transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse) error {
	err := t.NetworkTransport.RequestPreVote(id, target, args, resp)
	if !errors.Is(err, io.EOF) {
		return err
	}

	// A member that has stopped, or a proxy in front of it, closes connections too. Ask for a vote in term 0, which
	// every version of raft answers, and no member of a cluster grants.
	var vote raft.RequestVoteResponse
	//lint:ignore SA1019 old versions of raft read the address only from Candidate
	probe := &raft.RequestVoteRequest{RPCHeader: args.RPCHeader, Candidate: args.Addr}
	if t.RequestVote(id, target, probe, &vote) != nil {
		return err
	}

	// The first connection may have predated a restart of the member.
	err = t.NetworkTransport.RequestPreVote(id, target, args, resp)
	if !errors.Is(err, io.EOF) {
		return err
	}

	resp.RPCHeader = vote.RPCHeader
	resp.Term = max(args.Term, vote.Term)
	resp.Granted = vote.Term <= args.Term
	return nil
}
