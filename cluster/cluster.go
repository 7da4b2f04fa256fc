package cluster

import "context"

// A Member is one server of the cluster, as a Membership last saw it.
type Member struct {
	ID     MemberID
	Addr   string // base URL of its upgrade API, "" if unknown
	Voter  bool   // counts towards the quorum
	Leader bool

	// Healthy means reachable, not caught up: the member answered a probe of the local member within about a second,
	// or its heartbeat is current. Healthy voters count towards the quorum that a restart must leave, so a stopped or
	// cut-off member must be unhealthy, in the view of followers too. The local member is healthy while it runs.
	//
	// A member that answers but does not apply the log may be healthy: the engine finds it with Sync. A backend may
	// be stricter, and report a member as unhealthy that is not ready, or cannot store the log.
	Healthy bool

	// MinAvailable is how many voters are enough to serve clients, if that is less than a
	// quorum: servers without a state of their own vote on nothing. It is 0 if a quorum
	// is needed. All members of a view have the same value; see Static.MinAvailable.
	MinAvailable int

	// OpenPort is the address at which this member accepts other members without
	// authentication, if other machines can reach it. It is "" if there is none, or that is
	// not known. Only that of the local member is read: a check warns of it.
	OpenPort string

	// Replicated says that this member's data are a replica that others rely on, as in raft or etcd. It is a constant
	// of the backend, and does not mean caught up. Only that of the local member is read.
	//
	// If it is set, an operator cannot restore an older copy of the data, since the member would forget entries that it
	// has acknowledged. The automatic restore after a failed trial is refused only if the data contain a file named
	// like a raft store ("raft...", "snapshots") or like etcd's log, so keep any other log out of the copied data.
	Replicated bool
}

// Membership is one member's view of its cluster.
//
// Implementations must be safe for concurrent use and must return promptly
// once ctx is done; the error then wraps its cause. Package clustertest tests for everything said here.
type Membership interface {
	// Self returns the ID of the local member, which passes MemberID.Check. It
	// never changes.
	Self() MemberID

	// Members returns every member, the local one included, sorted by ID. The
	// view may be stale, but never has two leaders. The caller owns the slice.
	//
	// An unreachable member stays listed, and keeps its vote. Members returns within two seconds even if ctx has no
	// deadline, so probe in parallel and with a timeout. It must not wait for the local state machine. It may fail on
	// a member that is cut off from the majority.
	Members(ctx context.Context) ([]Member, error)

	// Sync returns nil once the local member has applied everything that was
	// committed in the cluster when Sync was called. Where nothing is
	// replicated it returns nil at once.
	//
	// Having the entries in the log is not enough, on the leader either. While the local state machine is behind, Sync
	// waits until ctx is done: the engine recognizes a stalled member by that, and not by an earlier error.
	Sync(ctx context.Context) error

	// TransferLeadership hands leadership over if the local member leads, and returns nil
	// once it does not lead any more. On a member that does not lead it does nothing.
	//
	// The member to is a wish. A backend that cannot choose lets go, and does not take
	// leadership back by itself while another healthy member may have it. If the backend
	// cannot let go, or there is nobody to let go to, the error wraps
	// errors.ErrUnsupported. A nil error does not prove that another member leads now:
	// look at Members.
	//
	// A transfer to the local member itself changes nothing. It returns nil if the
	// backend could let go, and an error that wraps errors.ErrUnsupported if it never
	// can.
	TransferLeadership(ctx context.Context, to MemberID) error
}
