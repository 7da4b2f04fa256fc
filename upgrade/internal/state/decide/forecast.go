package decide

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// StatusWaves returns the waves section of the status, or nil if the run has no rollout settings or has not begun.
func (v *View) StatusWaves() *api.Waves {
	if v.rollout() == (tracking.Rollout{}) || v.Run.Started.IsZero() || v.Run.Status == tracking.None {
		return nil
	}
	serial := ""
	w := v.wave()
	if v.InWaves() && v.Run.Status == tracking.Working && w.Number > 0 { // earlier, checks may be missing
		serial = v.serialReason()
	}
	f := v.forecast(v.Run.Rules, w, v.due(), serial)
	f.Failed = failedMembers(w)
	if v.Run.Status != tracking.Working {
		f.Left = 0
	}
	return f
}

// due returns the members whose turn is still to come, or in flight.
func (v *View) due() []string {
	engaged := v.inTurnOrFailed()
	return memberIDsWhere(v.Participants(), func(id string) bool {
		if t := v.Run.Turn(id); engaged[id] {
			return t != nil && t.State != tracking.Accepted && t.State != tracking.TurnFailed
		}
		return v.Run.Status != tracking.Finished && !v.Finished(id) && (!v.Fleet || v.Healthy(id))
	})
}

// PlanWaves predicts the waves in which a new run with rules would upgrade the members in due. It returns nil if rules
// has no rollout settings. serial is the reason why members would go one at a time, if any.
func (v *View) PlanWaves(rules tracking.Rules, due []string, serial string) *api.Waves {
	if rules.Rollout == (tracking.Rollout{}) {
		return nil
	}
	due = slices.DeleteFunc(slices.Clone(due), func(id string) bool { return v.Fleet && !v.Healthy(id) })
	return v.forecast(rules, tracking.Wave{}, due, serial)
}

// forecast predicts the wave sizes, concurrency and remaining time of a run that has reached wave w. due lists the
// remaining members, including those with an active turn. serial, if not empty, is the reason why members must go one
// at a time. The result is shown in plans and in the status.
func (v *View) forecast(rules tracking.Rules, w tracking.Wave, due []string, serial string) *api.Waves {
	r := rules.Rollout
	all := len(v.Participants())
	f := &api.Waves{Rollout: r, Sizes: []int{}, Current: w.Number}
	var others, voters, leaders int
	zones := map[string]int{}
	for _, id := range due {
		switch {
		case v.isLeader(id) && v.Run.Turn(id) == nil:
			leaders++
		case v.holdsQuorum(id):
			voters++
		default:
			others++
			zones[v.zoneOf(id)]++
		}
	}
	width, why := v.maxConcurrent(rules)
	if serial != "" && r.Waves != "" {
		width = 1
		f.Notes = append(f.Notes, "one member at a time: "+serial)
	}
	had := v.countUpgraded(v.Members) + len(w.Failed) - w.Ended // members whose turns were in earlier waves
	for number := 1; number < w.Number; number++ {
		size := max(1, min(rollout.Size(r, number, all), had))
		f.Sizes = append(f.Sizes, size)
		had = had - size
	}
	rounds := voters + leaders
	largest := 1
	for number, left := max(w.Number, 1), others+voters; left > 0 || number == w.Number; number++ {
		size := rollout.Size(r, number, all)
		ended := 0
		if number == w.Number {
			size = w.Size
			ended = w.Ended
		}
		size = max(0, min(size-ended, left))
		together := min(size, max(0, left-voters))
		rounds = rounds + (together+width-1)/width
		largest = max(largest, together)
		f.Sizes = append(f.Sizes, ended+size)
		left = left - size
	}
	f.Sizes = append(f.Sizes, slices.Repeat([]int{1}, leaders)...)
	f.AtOnce = min(width, max(largest, len(v.Run.Turns)))
	if largest > width && serial == "" {
		f.Notes = append(f.Notes, fmt.Sprintf("at most %d at a time: %s", width, why))
	}
	if voters > 0 && r.Waves != "" && serial == "" {
		f.Notes = append(f.Notes, "voters are upgraded one at a time, after the other members")
	}
	if r.ByZone && zones[""] > 0 {
		f.Notes = append(f.Notes, humanize.Count(zones[""], "member has", "members have")+" no zone; members without a zone count as one zone")
	}
	if r.ByZone && f.AtOnce > 1 {
		rounds += max(0, len(zones)-1)
	}
	f.Left = time.Duration(rounds) * v.turnTime(rules)
	return f
}

// maxConcurrent returns how many concurrent turns the limits allow, given the members that are healthy now. why names
// the tightest limit.
func (v *View) maxConcurrent(rules tracking.Rules) (maxConcurrent int, why string) {
	down := len(memberIDsWhere(v.Members, func(id string) bool { return !v.Healthy(id) && v.Run.Turn(id) == nil }))
	spare := math.MaxInt
	least := v.MinAvailable
	if i := slices.IndexFunc(v.Members, func(m cluster.Member) bool { return m.Voter }); i >= 0 && !v.Fleet {
		least = v.Members[i].MinAvailable
	}
	if voters, _ := v.Voters(); v.quorumless() && !rules.AllowOutage {
		spare = voters - down - least
	}
	allowed := rollout.MaxDown(rules.Rollout, len(v.Members)) - down
	switch maxConcurrent = min(rollout.MaxInFlight, spare, allowed); maxConcurrent {
	case allowed:
		why = "max-down is " + rules.Rollout.MaxDown
		if down > 0 {
			why += ", and " + humanize.Count(down, "member does", "members do") + " not answer"
		}
	case spare:
		why = fmt.Sprintf("%d servers must stay available", least)
	default:
		why = "a run cannot upgrade more members at once"
	}
	return max(1, maxConcurrent), why
}

// turnTime estimates the duration of a turn: the mean of this run's turns, or else of the members' last turns, and at
// least MinHealthy.
func (v *View) turnTime(rules tracking.Rules) time.Duration {
	var sum, turns [2]time.Duration // index 0 is for this run, 1 for earlier runs
	for _, m := range v.Members {
		if w := v.Reports[string(m.ID)].Last; w != nil && w.Run == v.Run.ID {
			sum[0], turns[0] = sum[0]+w.Took, turns[0]+1
		} else if w != nil {
			sum[1], turns[1] = sum[1]+w.Took, turns[1]+1
		}
	}
	return max(cmp.Or(sum[0]/max(1, turns[0]), sum[1]/max(1, turns[1])), rules.MinHealthy)
}
