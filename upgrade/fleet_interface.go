package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
)

// A Fleet is the shared backend, usually a database, through which identical replicas coordinate their upgrades. The
// replicas may join and leave at any time, and need not reach each other. Package sqlcluster implements Fleet for
// PostgreSQL, and package fleettest tests other implementations. Each process has its own Fleet value and joins at most
// once.
//
// Implementations must be safe for concurrent use. While the backend is unreachable, calls must fail in bounded time,
// even if ctx has no deadline. They must work again once it is reachable.
//
// A Fleet may have two optional methods, which a wrapper should forward:
//
//   - Name() string identifies the fleet. A server whose disk was last used under another name discards its state from
//     that other fleet. Without this method, a server detects only that its disk is on another machine.
//   - ExpectRecord() is for a Fleet that creates its own storage. A server that has been a member before calls it at
//     startup. The Fleet should then treat missing storage as an outage, so that it does not disturb a restore.
type Fleet interface {
	// Record returns the store for the shared upgrade state, which works with or without Join. It must never issue a
	// revision twice, even after the backend has lost writes; the engine detects such a loss itself.
	//
	// Every member is always blocked in the store's Wait, so Wait should return the changed keys and cost an idle
	// member nothing beyond its heartbeat. Wait with "" must return the same position as long as nothing changes.
	Record() tracking.Store

	// Archives returns the archive store that all members share. Its Open may block while many members are reading.
	Archives() archive.Store

	// Join adds the member id to the fleet and sends its heartbeats in the background until ctx is done. It returns
	// immediately.
	//
	// Every member is a voter, and is healthy while its heartbeats arrive. A member that misses its heartbeats stays
	// listed long enough to restart, and is then evicted. An outage of the backend does not count toward that time. If
	// the leader misses its heartbeats or leaves, a healthy member takes over. A process that finds itself evicted
	// joins again, and its next Wait reports that any key may have changed.
	//
	// The Members method of the result responds from memory. It fails while the backend is unreachable, and waits for
	// the first attempt to join, so that it never returns a partial list.
	//
	// keys are the record keys that belong to this member. They are deleted when the member is removed, which Wait need
	// not report to other members.
	Join(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership

	// Leave immediately removes the member id and its keys. An unknown id is not an error. The context of the member's
	// Join is done before Leave is called, and a heartbeat that is still in flight must not add the member again.
	Leave(ctx context.Context, id cluster.MemberID) error
}
