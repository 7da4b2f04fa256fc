package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
)

// A Fleet is what equal servers share that come and go, and need not reach each other: usually a
// database. Package sqlcluster has one over PostgreSQL, and package fleettest tests for everything
// said here. Each process has a Fleet of its own, and joins it at most once.
//
// Implementations must be safe for concurrent use. While the backend is away their calls fail, in
// bounded time even if ctx has no deadline, and they work again once it is back.
//
// A Fleet may also have a method Name() string. A server whose disk was last used under another name then
// forgets what it knew of that fleet. Without the method it notices only that it is on another machine.
//
// A Fleet that creates its own storage may also have a method ExpectRecord(). A server that was a member before calls
// it at startup. The Fleet should then treat missing storage as an outage, so that it does not spoil a restore.
//
// A wrapper should forward both methods.
type Fleet interface {
	// Record returns the record of the fleet, which works with or without Join. No revision is
	// issued twice, even after the backend has lost writes: the engine notices such a loss itself.
	// Every member waits on it at all times, so Wait should name the keys that have changed, and
	// cost an idle member nothing beyond its heartbeat. Wait with "" returns the same position again
	// as long as nothing has changed.
	Record() tracking.Store

	// Archives returns the archives that all members share. Open may wait while many others read.
	Archives() archive.Store

	// Join makes id a member and sends its heartbeats, in the background, until ctx is done. It
	// returns at once.
	//
	// Every member is a voter, and is healthy while its heartbeats arrive. One that falls silent
	// stays a member for long enough to restart, and is then evicted. Time in which the backend
	// was away is no silence. If the leader falls silent or leaves, a healthy member takes over.
	// A process that finds itself evicted joins again; its next Wait reports that any key may have
	// changed.
	//
	// Members of the result answers from memory. It fails while the backend is away, and waits for
	// the first attempt to join: it never shows a part of the fleet as the whole.
	//
	// keys are those of the record that belong to this member. They are removed with it, which Wait
	// need not report to others.
	Join(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership

	// Leave removes the member id and its keys at once. It is no error if there is none. The ctx
	// of its Join is done by then, and no heartbeat that is still under way brings it back.
	Leave(ctx context.Context, id cluster.MemberID) error
}
