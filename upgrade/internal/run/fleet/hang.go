package fleet

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// detectHang takes this member out of the runs while its loop hangs, until ctx is done. Its heartbeats go on, so no
// other member could tell. The loop undoes that with its next report.
func (m *Member) detectHang(ctx context.Context) {
	var outage time.Time // when the database last failed while the loop was overdue: it may have waited for that
	for wait.For(ctx, time.Second) == nil {
		if m.Life.Overdue() < time.Second {
			m.hung.Store(false)
			continue
		}
		members, err := m.Members(ctx)
		if err != nil {
			outage = time.Now()
		}
		if min(m.Life.Overdue(), time.Since(outage)) < decide.Patience {
			m.hung.Store(false)
			continue
		}
		if !m.hung.Load() && m.reportHung(ctx) == nil {
			m.hung.Store(true)
			m.log.Error("the upgrade engine hangs, this member is skipped; restart the server", "member", m.id)
		}
		m.stepDown(ctx, members)
	}
}

// reportHung also sets Unready, which a leader with a released binary understands.
func (m *Member) reportHung(ctx context.Context) error {
	defer m.Record.Wake()
	return m.Record.EditReport(ctx, func(r *tracking.Report) error {
		r.Presence.Hung, r.Presence.Unready = true, true
		r.Presence.Behind = "its upgrade engine hangs; restart the server"
		return nil
	})
}

// stepDown transfers leadership to a member that does not hang, if this one leads. The caller tries again.
func (m *Member) stepDown(ctx context.Context, members []cluster.Member) {
	if !(decide.View{Self: m.id, Members: members}).Leads() {
		return
	}
	for _, id := range m.healthyPeers(members) {
		if r, err := m.Record.Report(ctx, id); err == nil && !r.Presence.Hung {
			if m.TransferLeadership(ctx, cluster.MemberID(id)) == nil {
				m.nudges.add(nudgeKey(id))
			}
			return
		}
	}
}

// stepDownWhileUnfit transfers leadership while this member is unfit for it, until ctx is done. It acts on the second
// consecutive check, so that a member that has just started has time to get ready and to catch up.
func (m *Member) stepDownWhileUnfit(ctx context.Context) {
	for unfit := false; wait.For(ctx, decide.Patience/2) == nil; {
		m.mu.Lock()
		to := m.betterLeader
		m.mu.Unlock()
		if to != "" && unfit && m.TransferLeadership(ctx, cluster.MemberID(to)) == nil {
			m.log.Info("transferred leadership, because this member is not ready or has not caught up", "to", to)
			m.nudges.add(nudgeKey(to))
			m.Look()
		}
		unfit = to != ""
	}
}
