package planning

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// ClientImpact returns sentences for the plan that describe how the given turns affect clients. atOnce is the number of
// concurrent restarts, and method names the restart method. down lists the members that the run does without.
func ClientImpact(v *decide.View, turns []api.PlanStep, atOnce int, method string, cannotTransfer bool,
	down ...string) []string {
	restarts := map[string]bool{}
	for _, turn := range turns {
		restarts[turn.Member] = true
	}
	impact := []string{describeAPIDowntime(v, turns, atOnce, method)}

	indispensable := slices.DeleteFunc(v.Rules().Indispensable(down...), func(id string) bool { return !restarts[id] })
	if len(indispensable) > 0 {
		if len(down) > 0 && !v.Rules().Quorumless() {
			impact = append(impact, "without "+decide.NameMembers(down)+", each restart of a voter stops writes")
		}
		return append(impact, describePlannedOutages(v, indispensable)...) // the lesser effects are then irrelevant
	}

	leader := v.Leader()
	if restarts[leader] && !v.Rules().Quorumless() { // only writes to a quorum need the leader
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
		impact = append(impact, describeFaultTolerance(v, atOnce, down))
	}
	return impact
}

// describePlannedOutages returns the sentences for a plan that restarts the given members, each of which is needed for
// a quorum.
func describePlannedOutages(v *decide.View, members []string) (sentences []string) {
	for _, id := range members[:min(len(members), decide.MaxNamed)] {
		sentences = append(sentences, describeRestartOutage(v, id))
	}
	return append(sentences, "this requires --allow-outage")
}

// describeAPIDowntime returns the sentence that names the members that restart, and how long the slowest of them was
// unavailable in its last turn.
func describeAPIDowntime(v *decide.View, turns []api.PlanStep, atOnce int, method string) string {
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

	text := fmt.Sprintf("%s, %s: a member's API is unavailable while it restarts (%s)",
		decide.NamesOrCount(ids), pace, method)
	if longest > 0 {
		text += ", " + decide.FormatDuration(longest) + " at most last time"
	}
	return text
}

// describeRestartOutage returns the sentence about the outage during the restart of the indispensable member id.
func describeRestartOutage(v *decide.View, id string) string {
	text := "no writes from " + id + "'s exit to its return"
	if v.Rules().Quorumless() {
		text = "too few servers from " + id + "'s exit to its return"
	}

	if last := v.Reports[id].Last; last != nil && last.Away > 0 {
		text += ", " + decide.FormatDuration(last.Away) + " last time"
	}
	return text
}

// describeFaultTolerance returns the sentence that states how many more members may fail while voters restart. atOnce
// is the number of concurrent restarts, which does not apply to the voters of a quorum.
func describeFaultTolerance(v *decide.View, atOnce int, down []string) string {
	restarting := 1
	during := "a voter restarts"
	switch {
	case atOnce > 1 && v.Rules().Quorumless():
		restarting = atOnce
		during = fmt.Sprintf("%d servers restart", atOnce)
	case v.Fleet:
		during = "a server restarts"
	}

	voters, needed := v.Voters()
	spare := voters - countVoters(v, down) - needed - restarting
	if spare > 0 {
		return fmt.Sprintf("while %s, the cluster tolerates the failure of %d more", during, spare)
	}
	if v.Rules().Quorumless() {
		return "while " + during + ", no other failure is tolerated: too few would be up until one is back"
	}
	return "while " + during + ", no other failure is tolerated: writes would stop until one is back"
}
