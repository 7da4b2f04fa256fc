package raftnode

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// Ping makes one call to another member, with no second attempt.
func (n *Node) Ping(ctx context.Context, to raft.Server) error {
	_, err := n.ask(ctx, to, []byte{1, 1})
	return err
}

// Idle is how many connections are kept for calls.
func (n *Node) Idle() int {
	n.caller.mu.Lock()
	defer n.caller.mu.Unlock()
	idle := 0
	for _, lines := range n.caller.idle {
		idle += len(lines)
	}
	return idle
}

// PauseForEver makes the delays between attempts at the leader infinite. Each delay calls begun.
func (n *Node) PauseForEver(begun func()) {
	n.after = func(time.Duration) <-chan time.Time { begun(); return nil }
}

// DisableAttemptTimeout lets a call to the leader wait for longer than any test runs.
func (n *Node) DisableAttemptTimeout() { n.attemptTimeout = 24 * time.Hour }
