package successor

import (
	"context"
	"errors"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Resign transfers the leadership of this member, which is shutting down, and so saves the others an election. replies
// are the other voters' answers to a question about their progress.
func (m *Monitor) Resign(ctx context.Context, members []cluster.Member, replies []peer.Reply) {
	fit := m.nextLeaders(replies)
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

// nextLeaders returns the voters that may take over leadership outside a turn, given their replies to a question about
// their progress.
func (m *Monitor) nextLeaders(replies []peer.Reply) []string {
	v := decide.View{Self: m.c.Self, Run: m.c.LastRun(), Reports: map[string]runstate.Report{}}
	v.Local.Version = m.c.Started.Identity.Version
	v.Local.FailedLeaders = m.FailedVersions()
	v.Local.Replies = v.Reports

	for _, reply := range replies {
		reply.Member.Healthy = reply.Err == nil
		v.Members = append(v.Members, reply.Member)
		v.Reports[string(reply.Member.ID)] = reply.Report()
		v.Local.FailedLeaders = append(v.Local.FailedLeaders, reply.Failed...)
	}
	return v.NextLeaders()
}
