package simtest

import (
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// These functions relax the invariants for upgrades in waves, which Sim.Configure can enable with a Rollout.

// mayBeDownTogether reports whether the members a and b may be down at once, as p sees the cluster. That requires a run
// that upgrades members in concurrent batches (waves), and that at most one of the two counts towards a quorum.
func (w *world) mayBeDownTogether(p *process, a, b string) bool {
	holdsQuorum := func(id string) bool {
		return slices.ContainsFunc(p.members, func(m cluster.Member) bool { return string(m.ID) == id && m.Voter && m.MinAvailable == 0 })
	}
	return w.run.Rules.Rollout.Waves != "" && !(holdsQuorum(a) && holdsQuorum(b))
}

// tolerated reports whether member has failed to upgrade, and the run r continues anyway because it allows a number of
// failures.
func tolerated(r runstate.Run, member string) bool {
	return r.Wave.Of == r.ID && slices.ContainsFunc(r.Wave.Failed,
		func(f runstate.Failure) bool { return f.Member == member })
}

// endsInWave reports whether the coordinator may end the turn t early, in a run that upgrades several members at once.
// It may if t's member has failed and the run continues without it, or if a turn has failed before t was permitted to
// restart.
func endsInWave(now runstate.Run, t tracking.Turn) bool {
	permitted := t.State == tracking.Restarting || t.State == tracking.Rejoining
	return tolerated(now, t.Member) ||
		!permitted && slices.ContainsFunc(now.Turns, func(o tracking.Turn) bool { return o.State == tracking.TurnFailed })
}
