package fleet

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
)

// readShare is the time that the loop may take for each member when it reads the record. A new leader of a large
// fleet reads every report.
const readShare = 100 * time.Millisecond

// A step is what the loop is doing.
type step struct{ limit time.Duration }

// Reading, Doing and Waiting are how the loop reports its progress. limit is that of the step itself; 0 if it has none.
func (m *Member) Reading()                  { m.Doing(time.Duration(len(m.lastView().Members)) * readShare) }
func (m *Member) Doing(limit time.Duration) { m.step.Store(&step{limit}) }
func (m *Member) Waiting()                  { m.step.Store(nil) }

// watchLoop takes this member out of the runs while its loop hangs, until ctx is done. Its heartbeats go on, so no
// other member could tell. The loop undoes that with its next report.
func (m *Member) watchLoop(ctx context.Context) {
	var last *step
	var since time.Time
	for reported := false; wait.For(ctx, time.Second) == nil; {
		now := m.step.Load()
		if now != last || now == nil || m.Turn.Restarting() { // after a hand-over the next process is the member
			last, since, reported = now, time.Now(), false
			continue
		}
		members, err := m.Members(ctx)
		if err != nil { // the loop may be waiting for the database
			since = time.Now()
		}
		if time.Since(since) < now.limit+decide.Patience {
			continue
		}
		first := !reported && m.reportHung(ctx) == nil
		m.giveUpLead(ctx, members)
		if reported = reported || first; first { // not in this goroutine: the logger may be what hangs
			go m.log.Error("the upgrade engine hangs, this member gets no turn until it is restarted", "member", m.id)
		}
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

// giveUpLead transfers leadership to a member that does not hang, if this one leads. The caller tries again.
func (m *Member) giveUpLead(ctx context.Context, members []cluster.Member) {
	if !(decide.View{Self: m.id, Members: members}).Leads() {
		return
	}
	for _, id := range m.others(members) {
		if r, err := m.Record.Report(ctx, id); err == nil && !r.Presence.Hung {
			if m.TransferLeadership(ctx, cluster.MemberID(id)) == nil {
				m.nudges.add(lookKey(id))
			}
			return
		}
	}
}
