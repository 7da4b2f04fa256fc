package decide

import (
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/tracking"
)

// countUpgraded returns how many of members have completed their turn in this run.
func (v *View) countUpgraded(members []cluster.Member) (n int) {
	for _, m := range members {
		if w := v.Reports[string(m.ID)].Last; w != nil && w.Run == v.Run.ID && w.State == tracking.Done {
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
	r := v.Draft()
	r.Wish = tracking.Pause
	r.PausedBy = r.By
	r.PausedAt = v.Now
	r.Rules.PauseAfter = 0
	r.Add(v.Now, "", "run.paused", "paused after "+humanize.Count(n, "member", "members")+", as requested at the start"+By(r.By))
	return writeRun(r)
}
