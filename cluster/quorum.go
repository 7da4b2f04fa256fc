package cluster

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// Quorum returns how many of the voters must be up so that the cluster can decide
// anything: more than half. Without voters it is 1, which is never reached.
func Quorum(voters int) int { return max(voters, 0)/2 + 1 }

// Needed returns how many of the voters among members must be up: MinAvailable if all of
// them have it, but never more than a Quorum.
func Needed(members []Member) int {
	voters, enough, allSet := 0, 0, true
	for _, m := range members {
		if m.Voter {
			voters++
			enough, allSet = max(enough, m.MinAvailable), allSet && m.MinAvailable > 0
		}
	}
	if voters == 0 || !allSet {
		return Quorum(voters)
	}
	return min(enough, Quorum(voters))
}

// A QuorumError says why a member must not be stopped now.
type QuorumError struct {
	ID     MemberID   // whose stop was asked about
	Voters int        // in the cluster
	Quorum int        // of them that must be up: Needed
	Left   int        // that would be up without ID
	Down   []MemberID // voters that are not healthy now, ID not among them
}

// Error says what would be left, what is needed, and who is missing.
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

// SafeToStop returns nil if enough healthy voters are left (see Needed) after id was
// stopped, and otherwise a *QuorumError. If id is not among members, the error wraps
// fs.ErrNotExist.
//
// It judges only what members says, which may be old. A voter that is not healthy, or a
// member without a vote, can always be stopped. A server that is alone can never be
// stopped safely: do not ask if you have announced that outage.
func SafeToStop(members []Member, id MemberID) error {
	if !slices.ContainsFunc(members, func(m Member) bool { return m.ID == id }) {
		return fmt.Errorf("cluster: stop %s: no such member: %w", id, fs.ErrNotExist)
	}
	e := &QuorumError{ID: id}
	for _, m := range members {
		switch {
		case !m.Voter:
			continue
		case m.ID == id:
		case m.Healthy:
			e.Left++
		default:
			e.Down = append(e.Down, m.ID)
		}
		e.Voters++
	}
	e.Quorum = Needed(members)
	if e.Left < e.Quorum {
		return e
	}
	return nil
}
