package raftcluster

import "github.com/leaderlast/leaderlast/internal/replica"

// A Checksummer is a state machine whose replicas can be compared. If yours is one, a new binary that computes another
// state than the old members is rolled back before it reaches a second member. It works with Wrap, WrapEntries and
// package raftnode.
type Checksummer interface {
	// Checksum returns a sum of the replicated state that is equal on all correct replicas, and the name of the method
	// that computes it. Only equal schemes are compared, so change the name when a release changes the sum of an
	// unchanged state. Scheme and sum may have 1,024 bytes together. Exclude the record of [WrapEntries], and anything
	// that is local to a member.
	//
	// It is called between two calls of Apply, on all members at the same log entry, a few times in an upgrade. No
	// entry is applied meanwhile, so keep a running sum if the state is large.
	Checksum() (scheme string, sum []byte, err error)
}

var _ replica.Checksummer = Checksummer(nil)

// Replica returns the observer through which package upgrade sees the state machine's rejected entries and checksums.
// Applications do not call it. A [cluster.Membership] that wraps a Member must embed the Member, or its replica is not
// checked.
func (m *Member) Replica() *replica.Observer { return m.c.Replica }
