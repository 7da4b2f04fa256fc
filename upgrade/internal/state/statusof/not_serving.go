package statusof

import (
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// notServing returns the reason why m serves no clients, as far as the record shows; "" if it does.
func notServing(v *decide.View, m cluster.Member) string {
	id := string(m.ID)
	report := v.Reports[id]
	turn := v.Run.Turn(id)

	if turn != nil {
		startingUp := turn.State == tracking.Rejoining && !m.Healthy
		if turn.State == tracking.Restarting || startingUp {
			return reasons.NotBackYet
		}
	}

	switch {
	case v.Stalled(id) && decide.UnderWay(&v.Run):
		return reasons.NoProgress
	case !m.Healthy:
		return reasons.MemberUnhealthy
	case failsHealthRoute(v, id):
		return reasons.Drained
	case v.TooOldForData(v.RunningVersion(id)):
		return reasons.Outdated
	case report.Presence.Hung:
		return reasons.NotRunning
	}

	// During its turn, a member reports its own trouble. An unwritable journal does not affect clients.
	if turn != nil {
		troubled := v.HasRejoinReport(*turn) && report.Rejoin.Trouble != ""
		if troubled && report.Rejoin.Reason != reasons.JournalNotWritable {
			return report.Rejoin.Reason
		}
		if wait := v.WaitOf(id); wait != nil && wait.Reason == reasons.ServerNotReady {
			return reasons.ServerNotReady
		}
	}

	neverReported := v.Fleet && report.Boot == ""
	if report.Presence.Unready || neverReported {
		return reasons.ServerNotReady
	}
	return ""
}

// failsHealthRoute reports whether the record shows that a drain has made member fail its health route.
func failsHealthRoute(v *decide.View, member string) bool {
	drain := v.Run.Restart
	if !v.Drains(member) || drain.Turn == nil {
		return false
	}

	inHealthDelay := drain.Turn.Waiting != nil && drain.Turn.Waiting.Reason == reasons.Drained
	return inHealthDelay || situation.OutOfRotation(drain, member)
}
