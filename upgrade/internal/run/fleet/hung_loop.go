package fleet

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// detectHang monitors the control loop until ctx is done. If the loop hangs, detectHang marks this member's report, so
// that runs skip it, and transfers leadership. Other members cannot detect the hang, because heartbeats continue. The
// loop's next report clears the mark.
func (m *Member) detectHang(ctx context.Context) {
	var lastOutage time.Time // when this function last failed to read the database
	for wait.For(ctx, time.Second) == nil {
		if m.Life.Overdue() < time.Second { // the control loop is on time
			m.hung.Store(false)
			continue
		}

		// The control loop is late. An outage of the database may explain that, so only the delay since then counts.
		members, err := m.Members(ctx)
		if err != nil {
			lastOutage = time.Now()
		}
		if m.overdueSince(lastOutage) < decide.SkipTimeout { // the delay is still too short for a hang
			m.hung.Store(false)
			continue
		}

		// The control loop hangs. One successful report of that is enough.
		if !m.hung.Load() && m.reportHung(ctx) == nil {
			m.hung.Store(true)
			m.log.Error("the upgrade engine hangs, this member is skipped; restart the server", "member", m.id)
		}
		m.stepDown(ctx, members)
	}
}

// overdueSince returns how long the control loop has been overdue, not counting the time before the database's last
// outage, which may explain the delay. lastOutage is zero if there was none.
func (m *Member) overdueSince(lastOutage time.Time) time.Duration {
	return min(m.Life.Overdue(), time.Since(lastOutage))
}

// reportHung marks in this member's report that its control loop hangs. Such a member also counts as unready.
func (m *Member) reportHung(ctx context.Context) error {
	defer m.Record.Wake()
	return m.Record.EditReport(ctx, func(r *runstate.Report) error {
		r.Presence.Hung = true
		r.Presence.Unready = true
		r.Presence.Behind = "its upgrade engine hangs; restart the server"
		return nil
	})
}

// stepDown is called while this member's control loop hangs. If the member is the leader, stepDown transfers leadership
// to a healthy member whose loop works. It ignores errors, because the caller retries.
func (m *Member) stepDown(ctx context.Context, members []cluster.Member) {
	if !(&decide.View{Self: m.id, Members: members}).Leads() {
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

// stepDownWhileUnfit transfers leadership whenever this member is not ready or is behind, and another would be a better
// leader. It runs until ctx is done. It acts on the second consecutive check, so that a member that has just started
// has time to get ready and to catch up.
func (m *Member) stepDownWhileUnfit(ctx context.Context) {
	wasUnfit := false
	for wait.For(ctx, decide.SkipTimeout/2) == nil {
		m.mu.Lock()
		to := m.betterLeader
		m.mu.Unlock()

		unfit := to != ""
		if unfit && wasUnfit {
			if err := m.TransferLeadership(ctx, cluster.MemberID(to)); err == nil {
				m.log.Info("transferred leadership, because this member is not ready or has not caught up", "to", to)
				m.nudges.add(nudgeKey(to))
				m.Reread()
			}
		}
		wasUnfit = unfit
	}
}
