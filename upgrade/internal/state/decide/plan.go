package decide

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/stable"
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
	return stable.Sorted(slices.Values(v.Members), func(a, b cluster.Member) int {
		if by := rank(a) - rank(b); by != 0 || !r.ByZone || v.needsExclusiveTurn(string(a.ID)) {
			return by
		}
		return strings.Compare(v.zoneOf(string(a.ID)), v.zoneOf(string(b.ID)))
	})
}

// OrderReason explains the position of m in the turn order, for the plan. first adds the quorum figures, and fixed
// means that leadership cannot be transferred.
func (v *View) OrderReason(m cluster.Member, first, fixed bool) string {
	var voters, needed int
	if first { // count the voters once, not for each member
		voters, needed = v.Voters()
	}
	switch {
	case v.Standalone():
		return "it is alone"
	case m.Leader && fixed:
		return "is the leader, cannot transfer leadership: restarts last"
	case m.Leader:
		return "is the leader, so it goes last"
	case !m.Voter:
		return "is a non-voter, so it goes first"
	case first && voters > needed && v.quorumless():
		return fmt.Sprintf("not leading; %d of %d servers must be up", needed, voters)
	case first && voters > needed:
		return fmt.Sprintf("not leading; needs %d voters, has %d", needed, voters)
	}
	return "not leading"
}

// ClientImpact returns sentences for the plan that describe how the given turns affect clients. atOnce is the number of
// concurrent restarts, method names the restart method, and fixed means that leadership cannot be transferred.
func (v *View) ClientImpact(turns []api.PlanStep, atOnce int, method string, fixed bool) []string {
	var ids []string
	has := map[string]bool{}
	var away time.Duration
	for _, s := range turns {
		ids = append(ids, s.Member)
		has[s.Member] = true
		if w := v.Reports[s.Member].Last; w != nil {
			away = max(away, w.Away)
		}
	}
	first := namesOrCount(ids) + ", one at a time: a member's API is unavailable while it restarts (" + method + ")"
	if atOnce > 1 {
		first = fmt.Sprintf("%s, up to %d at a time: a member's API is unavailable while it restarts (%s)", namesOrCount(ids), atOnce, method)
	}
	if away > 0 {
		first += ", " + formatDuration(away) + " at most last time"
	}
	costs := []string{first}
	lost := slices.DeleteFunc(v.indispensable(), func(id string) bool { return !has[id] })
	for _, id := range lost[:min(len(lost), maxNamed)] {
		text := "no writes from " + id + "'s exit to its return"
		if v.quorumless() {
			text = "too few servers from " + id + "'s exit to its return"
		}
		if w := v.Reports[id].Last; w != nil && w.Away > 0 {
			text += ", " + formatDuration(w.Away) + " last time"
		}
		costs = append(costs, text)
	}
	leader := v.leader()
	switch {
	case len(lost) > 0:
		return append(costs, "this requires --allow-outage")
	case !has[leader], v.quorumless(): // the leader does not restart, or writes do not need it
	case fixed:
		costs = append(costs, leader+" cannot transfer leadership: no writes from its exit until a new leader is elected or it is back")
	default:
		costs = append(costs, "writes pause once, when "+leader+" transfers leadership")
	}
	if !slices.ContainsFunc(v.Members, func(m cluster.Member) bool { return m.Voter && has[string(m.ID)] }) {
		return costs
	}
	voters, needed := v.Voters()
	spare := voters - needed
	during := "a voter restarts"
	left := spare - 1
	switch {
	case atOnce > 1 && v.quorumless():
		during = fmt.Sprintf("%d servers restart", atOnce)
		left = spare - atOnce
	case v.Fleet:
		during = "a server restarts"
	}
	text := fmt.Sprintf("while %s, the cluster tolerates the failure of %d more", during, left)
	switch {
	case left > 0:
	case v.quorumless():
		text = "while " + during + ", no other failure is tolerated: too few would be up until one is back"
	default:
		text = "while " + during + ", no other failure is tolerated: writes would stop until one is back"
	}
	return append(costs, text)
}
