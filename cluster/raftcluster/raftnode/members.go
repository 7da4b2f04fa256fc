package raftnode

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// A memberChange adds a server, or removes it if there is no address.
type memberChange struct {
	ID      raft.ServerID      `json:"id"`
	Address raft.ServerAddress `json:"address,omitempty"`
	Voter   bool               `json:"voter,omitempty"`
}

// Join adds the server id with the raft address addr to the cluster, as a voter or non-voter. It works on any existing
// member, waits while there is no leader, and is idempotent. Start the new server with an empty [Config.Bootstrap], and
// with the existing members in [Config.Trust].
func (n *Node) Join(ctx context.Context, id raft.ServerID, addr raft.ServerAddress, voter bool) error {
	if id == "" || addr == "" {
		return fmt.Errorf("raftnode: join %q at %q: both are required", id, addr)
	}
	return n.change(ctx, memberChange{id, addr, voter})
}

// Remove removes the server id from the cluster. It works on any member, as Join does.
func (n *Node) Remove(ctx context.Context, id raft.ServerID) error {
	return n.change(ctx, memberChange{ID: id})
}

// change sends a membership change to the leader, and waits for the result.
func (n *Node) change(ctx context.Context, c memberChange) error {
	body, err := json.Marshal(c)
	if err != nil {
		return fmt.Errorf("raftnode: change of members: %w", err)
	}
	r, _, err := n.callLeader(ctx, kindMembers, body)
	if err == nil && r.status == replyFailed {
		err = errors.New(string(r.body))
	}
	if err != nil {
		return fmt.Errorf("raftnode: change the membership of %s: %w", c.ID, err)
	}
	return nil
}

// changeHere applies a membership change through the local raft, which must be the leader.
func (n *Node) changeHere(ctx context.Context, c memberChange) reply {
	var f raft.IndexFuture
	switch {
	case c.Address == "":
		f = n.raft.RemoveServer(c.ID, 0, enqueueTime)
	case c.Voter:
		f = n.raft.AddVoter(c.ID, c.Address, 0, enqueueTime)
	default:
		f = n.raft.AddNonvoter(c.ID, c.Address, 0, enqueueTime)
	}
	r := n.awaitFuture(ctx, f)
	if r.status == replyUnknown && ctx.Err() == nil && n.raft.State() == raft.Leader {
		r.status = replyFailed // still the leader, so raft has rejected the change
	}
	return r
}
