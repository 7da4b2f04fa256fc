package forecast

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// Waves returns the waves section of the status, or nil if the run has no rollout settings or has not begun.
func Waves(v *decide.View) *api.Waves {
	if v.Run.Rules.Rollout == (tracking.Rollout{}) {
		return nil
	}
	if v.Run.Started.IsZero() || v.Run.Status == tracking.None {
		return nil
	}

	wave := v.CurrentWave()
	working := v.Run.Status == tracking.Working

	waves := predict(v, v.Run.Rules, wave, dueMembers(v))
	waves.Failed = decide.FailedMembers(wave)
	if !working {
		waves.Left = 0
	}
	return waves
}

// dueMembers returns the members whose turn is still to come, or in flight.
func dueMembers(v *decide.View) []string {
	engaged := v.InTurnOrFailed()
	return decide.MemberIDsWhere(v.Participants(), func(id string) bool {
		if engaged[id] {
			turn := v.Run.Turn(id)
			return turn != nil && turn.State != tracking.Accepted && turn.State != tracking.TurnFailed
		}
		if v.Run.Status == tracking.Finished || v.Finished(id) {
			return false
		}

		skipped := v.Rules().SkipsMembers() && !v.Healthy(id)
		return !skipped
	})
}

// PlannedWaves predicts the waves in which a new run with rules would upgrade the members in due. It returns nil if
// rules has no rollout settings.
func PlannedWaves(v *decide.View, rules tracking.Rules, due []string) *api.Waves {
	if rules.Rollout == (tracking.Rollout{}) {
		return nil
	}

	skipped := func(id string) bool { return v.Rules().SkipsMembers() && !v.CanTakePart(id) }
	due = slices.DeleteFunc(slices.Clone(due), skipped)
	return predict(v, rules, runstate.Wave{}, due)
}

// predict predicts the wave sizes, concurrency and remaining time of a run, for plans and the status. due lists the
// remaining members, including those with an active turn.
func predict(v *decide.View, rules tracking.Rules, current runstate.Wave, due []string) *api.Waves {
	settings := rules.Rollout
	remaining := groupRemaining(v, due)
	result := &api.Waves{Rollout: settings, Current: current.Number}

	concurrency, limitedBy := maxConcurrent(v, rules)

	// List the sizes of the past waves, then of the coming ones, and last the leader's wave of one.
	coming := predictWaves(v, settings, current, remaining, concurrency)
	result.Sizes = append(pastWaveSizes(v, settings, current), coming.sizes...)
	for range remaining.leaders {
		result.Sizes = append(result.Sizes, 1)
	}
	result.AtOnce = min(concurrency, max(coming.largestGroup, len(v.Run.Turns)))

	// Explain what slows the run down.
	if coming.largestGroup > concurrency {
		result.Notes = append(result.Notes, fmt.Sprintf("at most %d at a time: %s", concurrency, limitedBy))
	}
	if remaining.voters > 0 && settings.Waves != "" {
		result.Notes = append(result.Notes, "voters are upgraded one at a time, after the other members")
	}
	if withoutZone := remaining.zones[""]; settings.ByZone && withoutZone > 0 {
		subject := humanize.Count(withoutZone, "member has", "members have")
		result.Notes = append(result.Notes, subject+" no zone; members without a zone count as one zone")
	}

	rounds := coming.rounds + remaining.voters + remaining.leaders // each voter and the leader go alone
	// Each change of zone may split a round of concurrent turns in two.
	if settings.ByZone && result.AtOnce > 1 {
		rounds += remaining.zoneChanges()
	}
	result.Left = time.Duration(rounds) * turnTime(v, rules) // concurrent turns take as long as one
	return result
}

// remainingMembers counts the members that a run has yet to upgrade, by how they are scheduled.
type remainingMembers struct {
	leaders int            // the leader, if it has no turn yet
	voters  int            // members that the quorum depends on, which go one at a time
	others  int            // members that may go together
	zones   map[string]int // the others, by zone
}

// zoneChanges returns how often a rollout by zone has to move on to another zone. Each change may split a round of
// concurrent turns in two.
func (r remainingMembers) zoneChanges() int {
	return max(0, len(r.zones)-1)
}

// nonVotersAmong returns how many of the last left members may go together. Voters come last, so a wave takes the
// other members first.
func (r remainingMembers) nonVotersAmong(left int) int {
	return max(0, left-r.voters)
}

// groupRemaining counts the members in due.
func groupRemaining(v *decide.View, due []string) remainingMembers {
	remaining := remainingMembers{zones: map[string]int{}}
	for _, id := range due {
		switch {
		case v.IsLeader(id) && v.Run.Turn(id) == nil:
			remaining.leaders++
		case v.HoldsQuorum(id):
			remaining.voters++
		default:
			remaining.others++
			remaining.zones[v.ZoneOf(id)]++
		}
	}
	return remaining
}

// pastWaveSizes estimates the sizes of the waves before current. The result is never nil.
func pastWaveSizes(v *decide.View, settings tracking.Rollout, current runstate.Wave) []int {
	participants := len(v.Participants())

	// Distribute the members whose turns were in those waves.
	left := v.CountUpgraded(v.Members) + len(current.Failed) - current.Ended
	sizes := []int{}
	for number := 1; number < current.Number; number++ {
		planned := rollout.Size(settings, number, participants)
		size := max(1, min(planned, left))
		sizes = append(sizes, size)
		left -= size
	}
	return sizes
}

// A wavePrediction describes the current wave and those that follow, without the leader's.
type wavePrediction struct {
	sizes        []int
	rounds       int // batches of concurrent turns, not counting the turns of voters
	largestGroup int // the most members of one wave that could go together, and at least 1
}

// predictWaves distributes the remaining members over the current wave and those that follow. At most concurrency turns
// are active at a time.
func predictWaves(
	v *decide.View, settings tracking.Rollout, current runstate.Wave, remaining remainingMembers, concurrency int,
) wavePrediction {
	participants := len(v.Participants())
	prediction := wavePrediction{largestGroup: 1}

	// The current wave is listed even if no member is left for it.
	left := remaining.others + remaining.voters
	for number := max(current.Number, 1); left > 0 || number == current.Number; number++ {
		planned := rollout.Size(settings, number, participants)
		ended := 0
		if number == current.Number {
			planned = current.Size
			ended = current.Ended
		}
		turns := max(0, min(planned-ended, left))
		prediction.sizes = append(prediction.sizes, ended+turns)

		// Voters go one at a time, so only the wave's other members can share a round of concurrent turns.
		together := min(turns, remaining.nonVotersAmong(left))
		prediction.rounds += (together + concurrency - 1) / concurrency // rounded up
		prediction.largestGroup = max(prediction.largestGroup, together)

		left -= turns
	}
	return prediction
}

// maxConcurrent returns how many concurrent turns the limits allow, given the members that are healthy now. why names
// the tightest limit.
func maxConcurrent(v *decide.View, rules tracking.Rules) (turns int, why string) {
	downWithoutTurn := func(id string) bool { return !v.Healthy(id) && v.Run.Turn(id) == nil }
	down := len(decide.MemberIDsWhere(v.Members, downWithoutTurn))

	// A minimum of available servers applies only where there is no quorum, and AllowOutage waives it.
	mustStayUp := configuredMinAvailable(v)
	byMinAvailable := math.MaxInt
	if v.Rules().Quorumless() && !rules.AllowOutage {
		voters, _ := v.Voters()
		byMinAvailable = voters - down - mustStayUp
	}
	byMaxDown := rollout.MaxDown(rules.Rollout, len(v.Members)) - down

	tightest := min(byMaxDown, byMinAvailable, rollout.MaxInFlight)
	switch tightest {
	case byMaxDown:
		why = "max-down is " + rules.Rollout.MaxDown
		if down > 0 {
			why += ", and " + humanize.Count(down, "member does", "members do") + " not answer"
		}
	case byMinAvailable:
		why = fmt.Sprintf("%d servers must stay available", mustStayUp)
	default:
		why = "a run cannot upgrade more members at once"
	}
	return max(1, tightest), why // the forecast assumes that the run goes on, even if the limits allow no turn now
}

// configuredMinAvailable returns how many servers must stay available. Outside fleets, the voters carry that setting.
func configuredMinAvailable(v *decide.View) int {
	firstVoter := slices.IndexFunc(v.Members, func(m cluster.Member) bool { return m.Voter })
	if v.Fleet || firstVoter < 0 {
		return v.MinAvailable
	}
	return v.Members[firstVoter].MinAvailable
}
