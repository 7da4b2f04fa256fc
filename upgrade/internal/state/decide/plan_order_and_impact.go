package decide

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Order returns the members in turn order: non-voters, voters, and then the current leader. With r.ByZone, members that
// can restart concurrently are also sorted by zone.
func (v *View) Order(r tracking.Rollout) []cluster.Member {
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
		if !r.ByZone || v.needsExclusiveTurn(string(a.ID)) {
			return 0
		}
		return strings.Compare(v.zoneOf(string(a.ID)), v.zoneOf(string(b.ID)))
	})
}

// OrderReason explains the position of m in the turn order, for the plan. If withQuorum is set, the explanation for a
// voter includes the quorum figures. Counting them scans all members, so callers do not set it for every member.
// down lists the members that the run does without.
func (v *View) OrderReason(m cluster.Member, withQuorum, cannotTransfer bool, down ...string) string {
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
	up := voters - v.countVoters(down)
	if up <= needed {
		return "not leading"
	}
	if v.quorumless() {
		return fmt.Sprintf("not leading; %d of %d servers must be up", needed, voters)
	}
	return fmt.Sprintf("not leading; needs %d voters, has %d", needed, up)
}

// countVoters returns how many of the members ids are voters.
func (v *View) countVoters(ids []string) (voters int) {
	for _, id := range ids {
		if m, _ := v.MemberOf(id); m.Voter {
			voters++
		}
	}
	return voters
}

// ClientImpact returns sentences for the plan that describe how the given turns affect clients. atOnce is the number of
// concurrent restarts, and method names the restart method. down lists the members that the run does without.
func (v *View) ClientImpact(turns []api.PlanStep, atOnce int, method string, cannotTransfer bool,
	down ...string) []string {
	restarts := map[string]bool{}
	for _, turn := range turns {
		restarts[turn.Member] = true
	}
	impact := []string{v.describeAPIDowntime(turns, atOnce, method)}

	indispensable := slices.DeleteFunc(v.indispensable(down...), func(id string) bool { return !restarts[id] })
	if len(indispensable) > 0 {
		if len(down) > 0 && !v.quorumless() {
			impact = append(impact, "without "+nameMembers(down)+", each restart of a voter stops writes")
		}
		return append(impact, v.describePlannedOutages(indispensable)...) // the lesser effects are then irrelevant
	}

	leader := v.leader()
	if restarts[leader] && !v.quorumless() { // only writes to a quorum need the leader
		if cannotTransfer {
			impact = append(impact, leader+" cannot transfer leadership: "+
				"no writes from its exit until a new leader is elected or it is back")
		} else {
			impact = append(impact, "writes pause once, when "+leader+" transfers leadership")
		}
	}

	restartsVoter := slices.ContainsFunc(v.Members, func(m cluster.Member) bool {
		return m.Voter && restarts[string(m.ID)]
	})
	if restartsVoter {
		impact = append(impact, v.describeFaultTolerance(atOnce, down))
	}
	return impact
}

// describePlannedOutages returns the sentences for a plan that restarts the given members, each of which is needed for
// a quorum.
func (v *View) describePlannedOutages(members []string) (sentences []string) {
	for _, id := range members[:min(len(members), maxNamed)] {
		sentences = append(sentences, v.describeRestartOutage(id))
	}
	return append(sentences, "this requires --allow-outage")
}

// describeAPIDowntime returns the sentence that names the members that restart, and how long the slowest of them was
// unavailable in its last turn.
func (v *View) describeAPIDowntime(turns []api.PlanStep, atOnce int, method string) string {
	var ids []string
	var longest time.Duration
	for _, turn := range turns {
		ids = append(ids, turn.Member)
		if last := v.Reports[turn.Member].Last; last != nil {
			longest = max(longest, last.Away)
		}
	}

	pace := "one at a time"
	if atOnce > 1 {
		pace = fmt.Sprintf("up to %d at a time", atOnce)
	}

	text := fmt.Sprintf("%s, %s: a member's API is unavailable while it restarts (%s)", namesOrCount(ids), pace, method)
	if longest > 0 {
		text += ", " + formatDuration(longest) + " at most last time"
	}
	return text
}

// describeRestartOutage returns the sentence about the outage during the restart of the indispensable member id.
func (v *View) describeRestartOutage(id string) string {
	text := "no writes from " + id + "'s exit to its return"
	if v.quorumless() {
		text = "too few servers from " + id + "'s exit to its return"
	}

	if last := v.Reports[id].Last; last != nil && last.Away > 0 {
		text += ", " + formatDuration(last.Away) + " last time"
	}
	return text
}

// describeFaultTolerance returns the sentence that states how many more members may fail while voters restart. atOnce
// is the number of concurrent restarts, which does not apply to the voters of a quorum.
func (v *View) describeFaultTolerance(atOnce int, down []string) string {
	restarting := 1
	during := "a voter restarts"
	switch {
	case atOnce > 1 && v.quorumless():
		restarting = atOnce
		during = fmt.Sprintf("%d servers restart", atOnce)
	case v.Fleet:
		during = "a server restarts"
	}

	voters, needed := v.Voters()
	spare := voters - v.countVoters(down) - needed - restarting
	if spare > 0 {
		return fmt.Sprintf("while %s, the cluster tolerates the failure of %d more", during, spare)
	}
	if v.quorumless() {
		return "while " + during + ", no other failure is tolerated: too few would be up until one is back"
	}
	return "while " + during + ", no other failure is tolerated: writes would stop until one is back"
}
