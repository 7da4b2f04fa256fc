package cluster

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// Quorum returns the smallest majority of the given number of voters. For zero voters it returns 1, which can never be
// reached.
func Quorum(voters int) int { return max(voters, 0)/2 + 1 }

// Needed returns how many of the voters among members must stay up. That is a [Quorum], or the largest
// [Member.MinAvailable] if every voter sets one and it is lower.
func Needed(members []Member) int {
	voters := 0
	enough := 0
	allSet := true
	for _, m := range members {
		if m.Voter {
			voters++
			enough = max(enough, m.MinAvailable)
			allSet = allSet && m.MinAvailable > 0
		}
	}
	if voters == 0 || !allSet {
		return Quorum(voters)
	}
	return min(enough, Quorum(voters))
}

// A QuorumError reports that stopping a member would leave too few healthy voters. [SafeToStop] returns it.
type QuorumError struct {
	ID     MemberID   // the member that was to be stopped
	Voters int        // number of voters in the cluster
	Quorum int        // number of voters that must stay up; see Needed
	Left   int        // number of healthy voters that would remain
	Down   []MemberID // voters other than ID that are currently unhealthy
}

// Error describes how many voters would remain, how many are needed, and which are unhealthy.
func (e *QuorumError) Error() string {
	s := fmt.Sprintf("cluster: stop %s: %d of %d voters would be left, %d are needed", e.ID, e.Left, e.Voters, e.Quorum)
	switch {
	case len(e.Down) > 0:
		down := make([]string, len(e.Down))
		for i, id := range e.Down {
			down[i] = string(id)
		}
		s += "; not healthy now: " + strings.Join(down, ", ")
	case e.Voters < 3:
		s += "; a cluster this small cannot spare any"
	}
	return s
}

// SafeToStop returns nil if enough healthy voters (see [Needed]) would remain after stopping the member id, and
// otherwise a [*QuorumError]. If id is not among members, the error wraps [fs.ErrNotExist].
//
// The result is only as current as members. A non-voter or an unhealthy voter can be stopped whenever the cluster has
// enough healthy voters. A standalone server is never safe to stop, so skip the call if you have accepted that outage.
func SafeToStop(members []Member, id MemberID) error {
	if !slices.ContainsFunc(members, func(m Member) bool { return m.ID == id }) {
		return fmt.Errorf("cluster: stop %s: no such member: %w", id, fs.ErrNotExist)
	}

	// Count the voters as they would be after the stop, directly in the error that would report a shortage.
	tally := &QuorumError{ID: id, Quorum: Needed(members)}
	for _, member := range members {
		if !member.Voter {
			continue
		}
		tally.Voters++
		if member.ID == id {
			continue
		}
		if member.Healthy {
			tally.Left++
		} else {
			tally.Down = append(tally.Down, member.ID)
		}
	}

	if tally.Left < tally.Quorum {
		return tally
	}
	return nil
}
