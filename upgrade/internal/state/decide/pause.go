package decide

import (
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/tracking"
)

// countUpgraded is how many of members have had their turn in this run.
func (v View) countUpgraded(members []cluster.Member) (n int) {
	for _, m := range members {
		if w := v.Reports[string(m.ID)].Last; w != nil && w.Run == v.Run.ID && w.State == tracking.Done {
			n++
		}
	}
	return n
}

// pauseAfter pauses the run, as was asked for when it was started. That is done once, after the turns in flight.
func (v View) pauseAfter(n int) Step {
	if len(v.Run.Turns) > 0 {
		return Step{}
	}
	r := v.Draft()
	r.Wish, r.PausedBy, r.PausedAt, r.Rules.PauseAfter = tracking.Pause, r.By, v.Now, 0
	r.Add(v.Now, "", "run.paused", "paused after "+humanize.Count(n, "member", "members")+", as requested at the start"+By(r.By))
	return writeRun(r)
}
