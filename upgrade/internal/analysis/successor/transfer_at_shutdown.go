package successor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Resign transfers the leadership of this member, which is shutting down, and so saves the others an election. replies
// are the other voters' answers to a question about their progress.
func (m *Monitor) Resign(ctx context.Context, members []cluster.Member, replies []peer.Reply) {
	fit := m.fitSuccessors(replies)
	if len(fit) == 0 {
		m.c.Log.Info("stopping without a leadership transfer, because no other voter is fit to lead")
		return
	}

	began := time.Now()
	err := m.stepDown(ctx, members, fit)
	took := time.Since(began).Round(time.Millisecond)

	switch {
	case err == nil && ctx.Err() != nil: // nil promises only that this member no longer leads
		m.c.Log.Warn("gave up leadership, but no successor was elected in time", "took", took)
	case err == nil:
		m.c.Log.Info("transferred leadership", "to", fit[0], "took", took)
	case !errors.Is(err, errors.ErrUnsupported):
		m.c.Log.Warn("leadership transfer failed", "to", fit[0], "took", took, "error", err)
	}
}

// fitSuccessors returns the voters that may take over leadership outside a turn, given their replies to a question about
// their progress. Those with this member's version come first, because another version may never have led.
func (m *Monitor) fitSuccessors(replies []peer.Reply) []cluster.MemberID {
	run := m.c.LastRun()
	failed := m.FailedVersions()
	for _, reply := range replies {
		failed = append(failed, reply.Failed...)
	}

	var sameVersion, others []cluster.MemberID
	for _, reply := range replies {
		intact := reply.Err == nil && reply.Standing.Damaged == "" && !reply.Standing.Stalled
		badLeader := slices.Contains(failed, reply.Version) || decide.FailedAsLeader(&run, reply.Version)
		if !intact || badLeader || decide.HasTurn(&run, string(reply.Member.ID)) {
			continue
		}

		if reply.Version == m.c.Started.Identity.Version {
			sameVersion = append(sameVersion, reply.Member.ID)
		} else {
			others = append(others, reply.Member.ID)
		}
	}
	return append(sameVersion, others...)
}
