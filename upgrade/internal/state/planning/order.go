package planning

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Order returns the members in turn order: non-voters, voters, and then the current leader. With r.ByZone, members that
// can restart concurrently are also sorted by zone.
func Order(v *decide.View, r tracking.Rollout) []cluster.Member {
	rank := func(m cluster.Member) int {
		switch {
		case m.Leader:
			return 2
		case m.Voter:
			return 1
		}
		return 0
	}

	return slices.SortedStableFunc(slices.Values(v.Members), func(a, b cluster.Member) int {
		if rank(a) != rank(b) {
			return rank(a) - rank(b)
		}

		// Both members have the same rank. Those that cannot restart concurrently keep their order.
		if !r.ByZone || v.NeedsExclusiveTurn(string(a.ID)) {
			return 0
		}
		return strings.Compare(v.ZoneOf(string(a.ID)), v.ZoneOf(string(b.ID)))
	})
}

// OrderReason explains the position of m in the turn order, for the plan. If withQuorum is set, the explanation for a
// voter includes the quorum figures. Counting them scans all members, so callers do not set it for every member.
// down lists the members that the run does without.
func OrderReason(v *decide.View, m cluster.Member, withQuorum, cannotTransfer bool, down ...string) string {
	switch {
	case v.Standalone():
		return "it is alone"
	case m.Leader && cannotTransfer:
		return "is the leader, cannot transfer leadership: restarts last"
	case m.Leader:
		return "is the leader, so it goes last"
	case !m.Voter:
		return "is a non-voter, so it goes first"
	case !withQuorum:
		return "not leading"
	}

	// m is a voter that does not lead. The figures are shown only if a voter can be spared.
	voters, needed := v.Voters()
	up := voters - countVoters(v, down)
	if up <= needed {
		return "not leading"
	}
	if v.Rules().Quorumless() {
		return fmt.Sprintf("not leading; %d of %d servers must be up", needed, voters)
	}
	return fmt.Sprintf("not leading; needs %d voters, has %d", needed, up)
}

// countVoters returns how many of the members ids are voters.
func countVoters(v *decide.View, ids []string) (voters int) {
	for _, id := range ids {
		if m, _ := v.MemberOf(id); m.Voter {
			voters++
		}
	}
	return voters
}
