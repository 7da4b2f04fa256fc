package simtest

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// The invariants of a run with waves, numbered as in the state search of package decide:
//
//	W1  a wave has at most its size, and begins when the previous one has ended
//	W2  the second wave begins only after an accepted canary
//	W3  a member that counts towards a quorum is granted its turn alone; every Sim checks that no two restart at once
//	W4  the leader gets its turn alone
//	W5  at most MaxDown members are down, and MinAvailable serve; a grant counts all members with a turn as down,
//	    and a permission to restart counts all members with such a permission
//	W6  no two zones have turns at once
//	W7  beyond the failure budget no turn or permission is granted, and the run fails once all trials have ended;
//	    within the budget the run continues without the failed members
//	W8  several turns are granted only if the running and the target binaries support waves
//	W10 no more turns are in flight than PauseAfter

// A waveJudge checks each write of the run. It keeps its own counts, and takes only the wave's number from the record.
type waveJudge struct {
	waveCase
	seen     map[string]int
	restarts int    // the number of permitted restarts, in all runs
	moved    string // the member that has changed its zone
	tally
}

// A tally holds the counts of one run.
type tally struct {
	run      string
	wave     int
	ended    int // turns of this wave that were accepted or have failed
	accepted int
	failed   []string
	spent    bool // the failure budget is exhausted
}

// swapped checks a write by a process that based its decision on one of views.
func (j *waveJudge) swapped(old, now runstate.Run, views [][]cluster.Member) error {
	if j.run != now.ID {
		j.tally = tally{run: now.ID}
	}
	if old.ID != now.ID || old.Status != tracking.Working {
		return nil
	}
	j.count(old, now)
	if now.Status != tracking.Working {
		return j.checkEnd(old, now)
	}
	granted := members(now.Turns, func(t tracking.Turn) bool { return old.Turn(t.Member) == nil })
	permitted := entering(old, now, tracking.Restarting)
	if len(granted)+len(permitted) == 0 {
		return nil
	}
	if j.spent {
		return fmt.Errorf("W7: %v get a turn and %v a permission, and %v have failed", granted, permitted, j.failed)
	}
	trials := members(now.Turns, inTrial)
	if j.rollout.ByZone && slices.ContainsFunc(trials, func(id string) bool { return j.zoneOf(id) != j.zoneOf(trials[0]) }) {
		return fmt.Errorf("W6: %v restart, and are in several zones", trials)
	}
	err := j.checkWave(old, now, granted)
	for _, view := range views {
		if err == nil && j.checkView(now, granted, permitted, view) == nil {
			return nil
		}
	}
	return cmp.Or(err, j.checkView(now, granted, permitted, views[len(views)-1]))
}

// members returns the members of the turns for which ok reports true.
func members(turns []tracking.Turn, ok func(tracking.Turn) bool) (ids []string) {
	for _, t := range turns {
		if ok(t) {
			ids = append(ids, t.Member)
		}
	}
	return ids
}

// entering returns the members whose turns a swap moves to state.
func entering(old, now runstate.Run, state tracking.State) []string {
	return members(now.Turns, func(t tracking.Turn) bool {
		was := old.Turn(t.Member)
		return t.State == state && was != nil && was.State != state
	})
}

// count notes the turns that a swap ends.
func (j *waveJudge) count(old, now runstate.Run) {
	accepted, failed := len(entering(old, now, tracking.Accepted)), entering(old, now, tracking.TurnFailed)
	j.accepted, j.ended = j.accepted+accepted, j.ended+accepted
	if now.Wave.Of == now.ID {
		for _, f := range now.Wave.Failed { // a turn that runs out of time gets there at once
			failed = append(failed, f.Member)
		}
	}
	for _, id := range failed {
		if slices.Contains(j.failed, id) {
			continue
		}
		if old.Turn(id) != nil { // else its check has failed, which is part of no wave
			j.ended, j.spent = j.ended+1, j.spent || j.wave <= 1
		}
		j.failed = append(j.failed, id)
		j.spent = j.spent || len(j.failed) > j.rollout.MaxFailures
	}
}

func (j *waveJudge) checkWave(old, now runstate.Run, granted []string) error {
	if len(granted) == 0 {
		return nil
	}
	open := members(now.Turns, func(t tracking.Turn) bool { return t.State != tracking.Accepted && t.State != tracking.TurnFailed })
	if n := now.Wave.Number; n != j.wave {
		switch {
		case n != j.wave+1 || len(open) > len(granted):
			return fmt.Errorf("W1: wave %d follows wave %d, and %v have turns", n, j.wave, open)
		case n > 1 && j.accepted == 0:
			return fmt.Errorf("W2: wave %d begins, and nobody was accepted", n)
		}
		j.wave, j.ended = n, 0
	}
	sizes := strings.Split(j.rollout.Waves, ",")
	if size, _ := strconv.Atoi(sizes[min(max(j.wave, 1), len(sizes))-1]); j.ended+len(open) > size {
		return fmt.Errorf("W1: wave %d has %d members: %d turns have ended, and %v have one", j.wave, size, j.ended, open)
	}
	if n := now.Rules.PauseAfter; n > 0 && len(open) > n {
		return fmt.Errorf("W10: %v have turns, and the pause is due after %d", open, n)
	}
	for _, t := range now.Turns {
		switch {
		case slices.Contains(j.failed, t.Member) && old.Turn(t.Member) == nil:
			return fmt.Errorf("W7: %s has failed, and gets another turn", t.Member)
		case j.rollout.ByZone && j.zoneOf(t.Member) != j.zoneOf(granted[0]) && !slices.Contains(append(granted, t.Member), j.moved):
			return fmt.Errorf("W6: %s gets a turn while %s has one", granted[0], t.Member)
		}
	}
	if len(open) > 1 {
		j.seen["several turns"]++
	}
	if len(j.failed) > 0 {
		j.seen["a grant after a failure"]++
	}
	return nil
}

// checkView checks grants and permissions against the coordinator's view of the members.
func (j *waveJudge) checkView(now runstate.Run, granted, permitted []string, view []cluster.Member) error {
	var down []string
	for _, m := range view {
		id := string(m.ID)
		t := now.Turn(id)
		if !m.Healthy || t != nil && (inTrial(*t) || len(granted) > 0 && t.State != tracking.Accepted && t.State != tracking.TurnFailed) {
			down = append(down, id)
		}
		switch {
		case len(granted) == 0 || len(now.Turns) == 1:
		case t != nil && m.Voter && j.serving == 0:
			return fmt.Errorf("W3: %v get turns, and the voter %s has one of %d", granted, id, len(now.Turns))
		case m.Leader && slices.Contains(granted, id):
			return fmt.Errorf("W4: %s leads, and gets one of %d turns", id, len(now.Turns))
		}
	}
	switch most, err := strconv.Atoi(j.rollout.MaxDown); {
	case err == nil && len(down) > most:
		return fmt.Errorf("W5: %v get a turn and %v a permission, and %v would be down", granted, permitted, down)
	case len(view)-len(down) < j.serving:
		return fmt.Errorf("W5: %v get a turn and %v a permission, and without %v too few of %d serve", granted, permitted, down, len(view))
	}
	return nil
}

func (j *waveJudge) checkEnd(old, now runstate.Run) error {
	if now.Status == tracking.Finished && j.spent {
		return fmt.Errorf("W7: the run finishes, and %v have failed", j.failed)
	}
	t := old.Turn(now.FailedMember)
	if now.Status == tracking.Finished || t == nil || t.State != tracking.TurnFailed || old.Wish == tracking.Cancel {
		return nil
	}
	if !j.spent {
		return fmt.Errorf("W7: the run fails within its budget: %s", now.FinalState)
	}
	j.seen["a run fails past its budget"]++
	if trials := members(old.Turns, func(t tracking.Turn) bool { return inTrial(t) && !tolerated(now, t.Member) }); len(trials) > 0 {
		return fmt.Errorf("W7: the run fails, and the turns of %v have not ended", trials)
	}
	return nil
}

// faultyMembers returns the members that a swap permits to restart, and whose new binary will never be ready.
func (j *waveJudge) faultyMembers(old, now runstate.Run) (ids []string) {
	for _, id := range entering(old, now, tracking.Restarting) {
		j.restarts++
		if len(j.faultyRestarts) > 0 && j.faultyRestarts[0] == j.restarts {
			j.faultyRestarts, ids = j.faultyRestarts[1:], append(ids, id)
		}
	}
	return ids
}
