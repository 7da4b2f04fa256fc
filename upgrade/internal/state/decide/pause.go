package decide

import (
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// CountUpgraded returns how many of members have completed their turn in this run.
func (v *View) CountUpgraded(members []cluster.Member) (n int) {
	for _, m := range members {
		result := v.Reports[string(m.ID)].Last
		if result != nil && result.Run == v.Run.ID && result.State == tracking.Done {
			n++
		}
	}
	return n
}

// pauseAfter pauses the run after n upgraded members, as Rules.PauseAfter requests. It waits for active turns to end,
// and clears the rule, so that the run pauses only once.
func (v *View) pauseAfter(n int) Step {
	if len(v.Run.Turns) > 0 {
		return Step{}
	}

	run := v.Draft()
	run.Wish = tracking.Pause
	run.PausedBy = run.By
	run.PausedAt = v.Now
	run.Rules.PauseAfter = 0

	upgraded := humanize.Count(n, "member", "members")
	run.Add(v.Now, "", "run.paused", "paused after "+upgraded+", as requested at the start"+By(run.By))
	return writeRun(run)
}

// Paused reports whether r is in progress and paused.
func Paused(r *runstate.Run) bool { return r.Wish == tracking.Pause && r.Status == tracking.Working }
