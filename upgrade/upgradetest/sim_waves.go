package upgradetest

import (
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
)

// What Sim.Configure changes about the invariants if it sets a Rollout.

// together reports whether the members a and b may be down at once, as p sees the cluster.
func (w *world) together(p *process, a, b string) bool {
	holdsQuorum := func(id string) bool {
		return slices.ContainsFunc(p.members, func(m cluster.Member) bool { return string(m.ID) == id && m.Voter && m.MinAvailable == 0 })
	}
	return w.run.Rules.Rollout.Waves != "" && !(holdsQuorum(a) && holdsQuorum(b))
}

// tolerated reports whether r goes on after the failure of member.
func tolerated(r tracking.Run, member string) bool {
	return r.Wave.Of == r.ID && slices.ContainsFunc(r.Wave.Failed, func(f tracking.Failure) bool { return f.Member == member })
}

// endsInWave reports whether the coordinator may end the turn t, which is gone from now, because of a failure.
func endsInWave(now tracking.Run, t tracking.Turn) bool {
	permitted := t.State == tracking.Restarting || t.State == tracking.Rejoining
	return tolerated(now, t.Member) ||
		!permitted && slices.ContainsFunc(now.Turns, func(o tracking.Turn) bool { return o.State == tracking.TurnFailed })
}
