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

// Single returns the Membership of a server alone: the only member, the only
// voter, and always the leader.
func Single(id MemberID, addr string) *Static {
	return &Static{Local: Member{ID: id, Addr: addr, Voter: true}}
}

// A Static is a Membership that is fixed by configuration. It is for clusters without a
// consensus, or whose consensus does not decide who belongs to them. Configure the same
// members everywhere, so that all of them see the same leader.
//
// Do not change a Static once it is in use.
type Static struct {
	// Local is this member, Peers are the others, in any order. ID, Addr and Voter are
	// used as they are. At most one may be marked as Leader; if none is, the voter with
	// the lowest ID leads. Healthy is ignored.
	Local Member
	Peers []Member

	// MinAvailable is how many of the voters are enough to serve the clients. Set it if
	// each server works by itself, for example over a shared database: there is no quorum
	// to keep then. Members restart one at a time, or in waves. It is at most a Quorum of the
	// voters, which is also used if it is zero. A member of an earlier release always
	// goes by the Quorum.
	MinAvailable int

	// Probe returns m with Healthy as it is now. If the members choose their leader
	// themselves, it also sets Leader. Other changes are ignored. It is called for all
	// members at the same time, Local included, and has a second. If it returns an error
	// or no answer by then, m is not healthy. It must be safe for concurrent use, and
	// return promptly once ctx is done.
	//
	// If Probe is nil, all members are taken to be healthy.
	Probe func(ctx context.Context, m Member) (Member, error)
}

// Self implements Membership.
func (s *Static) Self() MemberID { return s.Local.ID }

// Members implements Membership. While leadership moves, several members may say that
// they lead. Then the view has no leader, so nobody takes the wrong one for it. A member
// that does not answer leads only if it is configured to, and no other member says that
// it leads.
//
// The error wraps fs.ErrInvalid if an ID is missing or used twice, if two members are
// marked as Leader, or if MinAvailable is out of range.
func (s *Static) Members(ctx context.Context) ([]Member, error) {
	if ctx.Err() != nil {
		return nil, fmt.Errorf("cluster: members: %w", context.Cause(ctx))
	}
	members, err := s.configured()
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
	resolveLeader(members, answered)
	return members, nil
}

// configured returns the members by ID, exactly one of the voters as leader.
func (s *Static) configured() ([]Member, error) {
	members := append([]Member{s.Local}, s.Peers...)
	slices.SortFunc(members, func(a, b Member) int { return strings.Compare(string(a.ID), string(b.ID)) })
	lead, first, voters := -1, -1, 0
	for i, m := range members {
		members[i].Healthy, members[i].MinAvailable = false, s.MinAvailable
		if m.Voter {
			voters++
		}
		switch {
		case m.ID == "":
			return nil, fmt.Errorf("a member without an ID: %w", fs.ErrInvalid)
		case i > 0 && m.ID == members[i-1].ID:
			return nil, fmt.Errorf("two members called %s: %w", m.ID, fs.ErrInvalid)
		case m.Leader && lead >= 0:
			return nil, fmt.Errorf("both %s and %s are marked as leader: %w", members[lead].ID, m.ID, fs.ErrInvalid)
		case m.Leader:
			lead = i
		}
		if first < 0 && m.Voter {
			first = i
		}
	}
	if s.MinAvailable < 0 || s.MinAvailable > Quorum(voters) {
		return nil, fmt.Errorf("Static.MinAvailable is %d: of %d voters it is between 1 and %d, or 0 for a quorum: %w", s.MinAvailable, voters, Quorum(voters), fs.ErrInvalid)
	}
	if lead < 0 && first >= 0 {
		members[first].Leader = true
	}
	return members, nil
}

// probe asks about all members at once, and writes the answers into members. It
// returns which of them have answered.
func (s *Static) probe(ctx context.Context, members []Member) ([]bool, error) {
	limit, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	type answer struct {
		i   int
		m   Member
		err error
	}
	answers := make(chan answer, len(members))
	asked := 0
	for i, m := range members {
		if Ignored(ctx, m.ID) {
			continue
		}
		asked++
		go func() {
			m, err := s.Probe(limit, m)
			answers <- answer{i, m, err}
		}()
	}
	answered := make([]bool, len(members))
	for range asked {
		select {
		case a := <-answers:
			if a.err == nil {
				answered[a.i] = true
				members[a.i].Healthy, members[a.i].Leader = a.m.Healthy, a.m.Leader
			}
		case <-limit.Done():
			// Who has not answered by now does not count. Those who did, do.
			if ctx.Err() != nil {
				return nil, context.Cause(ctx)
			}
		}
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return answered, nil
}

// resolveLeader leaves at most one leader.
func resolveLeader(members []Member, answered []bool) {
	claims := 0
	for i, m := range members {
		if m.Leader && answered[i] {
			claims++
		}
	}
	for i := range members {
		if claims > 1 || claims == 1 && !answered[i] {
			members[i].Leader = false
		}
	}
}

// Sync implements Membership. Nothing is replicated here, so it returns at once.
func (s *Static) Sync(ctx context.Context) error {
	if ctx.Err() != nil {
		return fmt.Errorf("cluster: sync: %w", context.Cause(ctx))
	}
	return nil
}

// TransferLeadership implements Membership. On the leader the error always wraps
// errors.ErrUnsupported, because configuration does not change while a server runs.
func (s *Static) TransferLeadership(ctx context.Context, to MemberID) error {
	members, err := s.Members(ctx)
	if err != nil {
		return err
	}
	led := false
	for _, m := range members {
		led = led || m.Leader
		if m.Leader && m.ID == s.Local.ID {
			return fmt.Errorf("cluster: transfer leadership of %s: its members are fixed by configuration: %w", m.ID, errors.ErrUnsupported)
		}
	}
	if !led {
		return fmt.Errorf("cluster: transfer leadership of %s: it is not known who leads now", s.Local.ID)
	}
	return nil
}
