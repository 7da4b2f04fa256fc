package simtest

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// These checks cover members that fail after they were accepted. The simulation's kills count as crashes, so even a
// good release may be rolled back on a member, or fail as the leader.

// checkLateFailure checks p's report, the new failed turn t, that a member has failed after its upgrade was accepted.
// Only the coordinator may report that, with an explanation, and not in a rollback. The member must have had the new
// version and, unless it failed as the leader, must have rolled back.
func (w *world) checkLateFailure(p *process, old, now runstate.Run, t tracking.Turn) {
	w.seen["an accepted member fails: "+t.Reason]++
	switch m := w.machines[t.Member]; {
	case p.boot != old.Boot:
		w.violate("10: %s fails the accepted member %s and does not coordinate", p.name, t.Member)
	case now.Kind == tracking.KindRollback, t.Text == "", now.Lines == old.Lines:
		w.violate("23: %s fails after its turn in a rollback, or without a line: %q", t.Member, t.Text)
	case !slices.Contains(m.everInstalled, now.Archive.Version):
		w.violate("23: %s fails after its turn, and never had %s: %s", t.Member, now.Archive.Version, t.Text)
	case t.Reason != reasons.LeaderFailed && m.Version() == now.Archive.Version:
		w.violate("23: %s fails after its turn, and still has %s: %s", t.Member, now.Archive.Version, t.Text)
	}
}

// rollbackUnreported reports whether member has rolled back locally during the upgrade r, and the coordinator may not
// know that yet. The invariant checks then excuse a coordinator that treats the member as upgraded.
func (w *world) rollbackUnreported(r runstate.Run, member string) bool {
	m := w.machines[member]
	late := m.justRolledBack() || m.proc == nil || !w.networkReliable()
	if r.Kind == tracking.KindRollback || !m.rolledBackAt.After(r.Started) || !late {
		return false
	}
	w.seen["a run goes on without news of a rollback"]++
	return true
}

const endsWithoutNews = "a run fails before the news of a rollback"

// knowsOfRollback reports whether the control loop of p can know of the last local rollback of m, if there was one. For
// that, the restored binary must have written its report, and p must have read it.
func (p *process) knowsOfRollback(m *machine) bool {
	if m.rolledBackAt.IsZero() || m == p.m {
		return true
	}

	reported := !m.reportedAt.Before(m.rolledBackAt)
	return reported && p.own.readAt[runstate.MemberKey(m.name)].After(m.reportedAt)
}
