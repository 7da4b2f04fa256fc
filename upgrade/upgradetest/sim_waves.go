package upgradetest

import (
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
)

// These functions relax the invariants for upgrades in waves, which Sim.Configure can enable with a Rollout.

// mayBeDownTogether reports whether the members a and b may be down at once, as p sees the cluster. That requires
// waves, and that at most one of them counts towards a quorum.
func (w *world) mayBeDownTogether(p *process, a, b string) bool {
	holdsQuorum := func(id string) bool {
		return slices.ContainsFunc(p.members, func(m cluster.Member) bool { return string(m.ID) == id && m.Voter && m.MinAvailable == 0 })
	}
	return w.run.Rules.Rollout.Waves != "" && !(holdsQuorum(a) && holdsQuorum(b))
}

// tolerated reports whether the run r continues despite a failure of member.
func tolerated(r tracking.Run, member string) bool {
	return r.Wave.Of == r.ID && slices.ContainsFunc(r.Wave.Failed, func(f tracking.Failure) bool { return f.Member == member })
}

// endsInWave reports whether a failure entitles the coordinator to remove the turn t: its own member's tolerated
// failure, or another member's failure before t was permitted to restart.
func endsInWave(now tracking.Run, t tracking.Turn) bool {
	permitted := t.State == tracking.Restarting || t.State == tracking.Rejoining
	return tolerated(now, t.Member) ||
		!permitted && slices.ContainsFunc(now.Turns, func(o tracking.Turn) bool { return o.State == tracking.TurnFailed })
}
