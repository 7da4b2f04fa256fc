package bake

import (
	"context"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// findPeerRollback looks for another member that has rolled back locally, and cannot report that itself because its
// restored binary has an older library version. It returns a description of the rollback, or "".
func (m *Monitor) findPeerRollback(ctx context.Context, bake journal.Bake) string {
	if m.c.Peers.Relayed() { // this is a fleet, which binaries with such an old library cannot join
		return ""
	}

	members, err := m.c.Cluster.Members(ctx)
	m.peerChecks++ // to limit the load, the members take turns at asking, round by round
	if err != nil || !m.hasTurnToCheckPeers(members) {
		return ""
	}

	// Another version proves a rollback only after the run that installed the release, and before the next run.
	run := m.c.LastRun()
	if run.Chain() != bake.Run || run.Status == tracking.Working {
		return ""
	}
	return m.askForUnreportedRollback(ctx, members, bake)
}

// askForUnreportedRollback asks members for their versions. It describes the first one that was upgraded to the release
// of bake, has left it since, and has a library version that cannot report that. It returns "" if there is none.
func (m *Monitor) askForUnreportedRollback(ctx context.Context, members []cluster.Member, bake journal.Bake) string {
	answers := m.c.Peers.Ask(ctx, members)
	for _, member := range members {
		answer, answered := answers[string(member.ID)]
		if !answered || answer.Version == bake.Version {
			continue
		}
		if slices.Contains(answer.Features, features.Bake) { // it reports its own rollback
			continue
		}

		// The member runs another version. If the run had upgraded it, it has rolled back since.
		if m.wasUpgraded(ctx, answer.Member, bake) {
			return fmt.Sprintf("%s rolled back from %s to %s in the bake time",
				answer.Member, bake.Version, answer.Version)
		}
	}
	return ""
}

// hasTurnToCheckPeers reports whether this member asks the others in this round. The members take turns, about three
// at a time, so that the work does not grow with the square of their number.
func (m *Monitor) hasTurnToCheckPeers(members []cluster.Member) bool {
	position := slices.IndexFunc(members, func(member cluster.Member) bool { return string(member.ID) == m.c.Self })
	if len(members) < 2 || position < 0 {
		return false
	}

	rounds := max(1, len(members)/3)
	return (m.peerChecks+position)%rounds == 0
}

// wasUpgraded reports whether the record shows that member has completed its upgrade to the release of bake.
func (m *Monitor) wasUpgraded(ctx context.Context, member string, bake journal.Bake) bool {
	view, err := m.c.Observe(ctx)
	if err != nil {
		return false
	}

	last := view.Reports[member].Last
	if last == nil || last.State != tracking.Done || last.Version != bake.Version {
		return false
	}
	return last.Run == view.Run.ID || last.Run == bake.Run
}
