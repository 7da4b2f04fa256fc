package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"
)

// probeTimeout is how long a Probe may take: Healthy means that a member answered
// within the last second.
const probeTimeout = time.Second

// Single returns the [Membership] of a standalone server, which is the only voter and always the leader. addr is the
// base URL of its upgrade API, or "".
func Single(id MemberID, addr string) *Static {
	return &Static{Local: Member{ID: id, Addr: addr, Voter: true}}
}

// A Static is a [Membership] with a fixed, configured list of members. Use it for clusters that have no consensus
// system, or whose consensus system does not manage membership. Configure the same list on every member, so that all
// agree on the leader.
//
// Do not change a Static once it is in use.
type Static struct {
	// Local describes this member. Set its ID, Addr and Voter; Healthy is ignored. At most one of Local and Peers may
	// be marked as Leader. If none is, the voter with the lowest ID leads.
	Local Member

	// Peers describes the other members, in any order, with the same fields as Local.
	Peers []Member

	// MinAvailable is the number of voters that must stay up to serve clients. Set it if the servers work independently
	// and need no quorum, for example over a shared database. Members still restart one at a time, or in waves. It must
	// not exceed a [Quorum] of the voters, which is the default if it is zero.
	MinAvailable int

	// Probe checks the health of m, and returns m with Healthy set. If the members elect their own leader, it also sets
	// Leader. Other changes are ignored. If Probe is nil, all members count as healthy.
	//
	// Probe is called for all members at once, including Local. If it fails or takes longer than a second, m is
	// unhealthy. It must be safe for concurrent use, and return promptly once ctx is done.
	Probe func(ctx context.Context, m Member) (Member, error)
}

// Self returns the ID of the local member.
func (s *Static) Self() MemberID { return s.Local.ID }

// Members probes the configured members, and returns them sorted by ID. If several claim to be the leader, as during a
// leadership change, none is marked as Leader. An unresponsive member is the leader only if it is configured as such
// and no other member claims to lead.
//
// The error wraps fs.ErrInvalid if an ID is missing or used twice, if two members are
// marked as Leader, or if MinAvailable is out of range.
func (s *Static) Members(ctx context.Context) ([]Member, error) {
	if ctx.Err() != nil {
		return nil, fmt.Errorf("cluster: members: %w", context.Cause(ctx))
	}
	members, err := s.configured() // validated and sorted, with the configured leader marked
	if err != nil {
		return nil, fmt.Errorf("cluster: members: %w", err)
	}

	if s.Probe == nil {
		for i := range members {
			members[i].Healthy = true
		}
		return members, nil
	}

	answered, err := s.probe(ctx, members)
	if err != nil {
		return nil, fmt.Errorf("cluster: members: %w", err)
	}

	// A member that claims to lead replaces the configured leader. If several members claim it, none is marked.
	resolveLeader(members, answered)
	return members, nil
}

// configured validates the configuration, and returns the members sorted by ID. If none is marked as the leader, it
// marks the first voter.
func (s *Static) configured() ([]Member, error) {
	members := append([]Member{s.Local}, s.Peers...)
	slices.SortStableFunc(members, func(a, b Member) int { return strings.Compare(string(a.ID), string(b.ID)) })

	var leader, firstVoter *Member
	voters := 0
	for i := range members {
		member := &members[i]
		switch {
		case member.ID == "":
			return nil, fmt.Errorf("a member without an ID: %w", fs.ErrInvalid)
		case i > 0 && member.ID == members[i-1].ID:
			return nil, fmt.Errorf("two members called %s: %w", member.ID, fs.ErrInvalid)
		case member.Leader && leader != nil:
			return nil, fmt.Errorf("both %s and %s are marked as leader: %w", leader.ID, member.ID, fs.ErrInvalid)
		}

		member.Healthy = false // until a probe shows otherwise
		member.MinAvailable = s.MinAvailable
		if member.Leader {
			leader = member
		}
		if member.Voter {
			voters++
			if firstVoter == nil {
				firstVoter = member
			}
		}
	}

	if s.MinAvailable < 0 || s.MinAvailable > Quorum(voters) {
		return nil, fmt.Errorf("Static.MinAvailable is %d: of %d voters it is between 1 and %d, or 0 for a quorum: %w",
			s.MinAvailable, voters, Quorum(voters), fs.ErrInvalid)
	}
	if leader == nil && firstVoter != nil {
		firstVoter.Leader = true
	}
	return members, nil
}

// A probeAnswer is the result of Static.Probe for the member at index.
type probeAnswer struct {
	index  int
	member Member
	err    error
}

// startProbes calls s.Probe in the background for each member that ctx does not ask to ignore. It returns the channel
// of their answers, and how many will arrive.
func (s *Static) startProbes(ctx context.Context, members []Member) (<-chan probeAnswer, int) {
	answers := make(chan probeAnswer, len(members)) // buffered, so that a late probe does not block
	asked := 0
	for i, member := range members {
		if Ignored(ctx, member.ID) {
			continue
		}
		asked++
		go func() {
			probed, err := s.Probe(ctx, member)
			answers <- probeAnswer{index: i, member: probed, err: err}
		}()
	}
	return answers, asked
}

// probe calls s.Probe concurrently for all members, and stores the results in members. It reports for each member
// whether it responded.
func (s *Static) probe(ctx context.Context, members []Member) ([]bool, error) {
	probeCtx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	results, started := s.startProbes(probeCtx, members)
	answered := make([]bool, len(members))
	for range started {
		select {
		case got := <-results:
			if got.err == nil {
				answered[got.index] = true
				members[got.index].Healthy = got.member.Healthy
				members[got.index].Leader = got.member.Leader
			}
		case <-probeCtx.Done():
			if ctx.Err() != nil { // the caller has given up
				return nil, context.Cause(ctx)
			}
			// Only probeTimeout has passed, which is no error. The remaining iterations do not block, and members
			// without a result stay unhealthy.
		}
	}

	// The loop can finish without noticing that ctx is done, for example if that made all probes fail.
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return answered, nil
}

// resolveLeader leaves at most one member marked as the leader. A single claim by a responding member overrides the
// configuration, and conflicting claims leave no leader.
func resolveLeader(members []Member, answered []bool) {
	claims := 0
	for i, m := range members {
		if m.Leader && answered[i] {
			claims++
		}
	}

	conflict := claims > 1
	for i := range members {
		overridden := claims == 1 && !answered[i]
		if conflict || overridden {
			members[i].Leader = false
		}
	}
}

// Sync returns at once, because a Static replicates nothing. It fails only if ctx is done.
func (s *Static) Sync(ctx context.Context) error {
	if ctx.Err() != nil {
		return fmt.Errorf("cluster: sync: %w", context.Cause(ctx))
	}
	return nil
}

// TransferLeadership never changes the leader, because the configuration is fixed. On the leader, the error wraps
// [errors.ErrUnsupported]. On other members it returns nil, or an error if the leader is unknown.
func (s *Static) TransferLeadership(ctx context.Context, to MemberID) error {
	members, err := s.Members(ctx)
	if err != nil {
		return err
	}

	hasLeader := false
	for _, member := range members {
		if !member.Leader {
			continue
		}
		if member.ID == s.Local.ID {
			return fmt.Errorf("cluster: transfer leadership of %s: its members are fixed by configuration: %w",
				member.ID, errors.ErrUnsupported)
		}
		hasLeader = true
	}
	if !hasLeader {
		// The local member may still be leading, so success cannot be reported.
		return fmt.Errorf("cluster: transfer leadership of %s: it is not known who leads now", s.Local.ID)
	}
	return nil // another member leads, so the local member has nothing to give up
}
