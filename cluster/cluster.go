package cluster

import "context"

// A Member is one server of the cluster, as a Membership last saw it.
type Member struct {
	// ID identifies the member within its cluster.
	ID MemberID

	// Addr is the base URL of the member's upgrade API, or "" if unknown.
	Addr string

	// Voter is set if the member counts towards the quorum.
	Voter bool

	// Leader is set if the member is the current leader, which coordinates upgrades.
	Leader bool

	// Healthy means reachable, not caught up: the member answered a probe of the local member within about a second,
	// or its heartbeat is current. Healthy voters count towards the quorum that a restart must leave, so a stopped or
	// cut-off member must be unhealthy, in the view of followers too. The local member is healthy while it runs.
	//
	// A member that answers but does not apply the log may be healthy: the engine finds it with Sync. A backend may
	// be stricter, and report a member as unhealthy that is not ready, or cannot store the log.
	Healthy bool

	// MinAvailable is the number of voters that must stay up to serve clients, for stateless servers that need fewer
	// than a quorum. It is 0 if a quorum is needed. All members in one list have the same value. See
	// [Static.MinAvailable].
	MinAvailable int

	// OpenPort is the address of this member's peer port, if that port has no authentication and other machines can
	// reach it. A pre-upgrade check then warns about it. It is "" otherwise, or if unknown. Only the local member's
	// value is used.
	OpenPort string

	// Replicated is set if this member's data are a replica that others rely on, as in raft or etcd. It is a constant
	// of the backend, and does not mean caught up. Only the local member's value is used.
	//
	// If it is set, an operator cannot restore an older copy of the data, since the member would forget entries that it
	// has acknowledged. The automatic restore after a failed trial is refused only if the data contain a file named
	// like a raft store ("raft...", "snapshots") or like etcd's log, so keep any other log out of the copied data.
	Replicated bool
}

// Membership is one server's view of its cluster: the members, their health and the leader.
//
// Implementations must be safe for concurrent use, and must return promptly once ctx is done, with an error that wraps
// its cause. Package clustertest tests this contract.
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
	//
	// A starting member fails its health route until Sync has succeeded, or returned errors.ErrUnsupported.
	Sync(ctx context.Context) error

	// TransferLeadership makes the local member step down as the leader, and returns nil once it no longer leads. It
	// does nothing on a member that is not the leader. A nil error does not prove that another member leads yet; check
	// Members for that.
	//
	// The member to is the preferred successor. A backend that cannot choose one just steps down, and does not reclaim
	// leadership while another healthy member could lead. If the backend cannot step down, or there is no possible
	// successor, the error wraps errors.ErrUnsupported.
	//
	// A transfer to the local member changes nothing, and only tests for support. It returns nil if the backend could
	// step down, and an error that wraps errors.ErrUnsupported if it never can.
	TransferLeadership(ctx context.Context, to MemberID) error
}
