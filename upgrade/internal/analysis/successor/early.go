package successor

import (
	"context"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A member may win an election in its own turn, before its trial as the leader has begun. If it hangs then, the record
// is unavailable, which stops the clock of its own trial, and no loop observes anything.

// A upcomingTrial is what the loop has seen last while this member was on trial.
type upcomingTrial struct {
	exempt     bool   // the run judges no leader
	run, chain string // of the leader's trial that begins with the acceptance; "" if none does
	caughtUp   bool   // it has been healthy in its turn, so that a hang is no slow start
}

// updateUpcoming takes the facts of the loop. m.mu is held.
func (m *Monitor) updateUpcoming(v *decide.View) {
	r := v.Run
	m.upcoming = upcomingTrial{
		exempt:   r.Status == tracking.Working && !decide.Judges(r),
		caughtUp: m.upcoming.caughtUp || v.Local.Rejoin != nil && v.Local.Rejoin.Trouble == "",
	}
	if self, _ := v.MemberOf(v.Self); decide.Judges(r) && self.Voter && !v.Alone() && r.Turn(v.Self) != nil {
		m.upcoming.run, m.upcoming.chain = r.ID, r.Chain()
	}
}

// guardOwnTrial keeps a binary on trial from hanging as the leader. It returns when that trial is over, and begins the
// next one, since the loop may not read the record again before an election.
func (m *Monitor) guardOwnTrial(ctx context.Context) {
	s := m.c.Started
	if m.c.InFleet || !s.OnTrial() || s.Ledger.Now().IsRollback() {
		return
	}
	var p poller
	failed := false
	for s.OnTrial() && ctx.Err() == nil {
		failed = m.pollOnTrial(ctx, &p) || failed
		select {
		case <-s.Trial.Over:
			if s.OnTrial() { // the process is about to exit
				return
			}
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if next := m.upcoming; m.trial == nil && next.run != "" && s.Baking() {
		m.begin(next.run, next.chain)
	}
	if t := m.trial; failed && t != nil && t.ended.IsZero() { // it was accepted all the same
		t.failure = whyHangs
		m.editJournal(func(j *journal.Journal) { j.Bake.Leader.Failure = whyHangs })
		m.c.Wake()
	}
}

// pollOnTrial gives up leadership if this member hangs. The binary may only be catching up, so it is rolled back only
// if the transfer fails. failed says that it had caught up before.
func (m *Monitor) pollOnTrial(ctx context.Context, p *poller) (failed bool) {
	asking, cancel := wait.Within(ctx, askTimeout)
	defer cancel()
	members, err := m.c.Cluster.Members(asking)
	if err != nil {
		return false
	}
	voters := peer.Voters(members)
	leads := len(voters) >= max(2, cluster.Needed(members)) &&
		slices.ContainsFunc(voters, func(v cluster.Member) bool { return v.Leader && string(v.ID) == m.c.Self })
	p.sync(ctx, m.c.Cluster, leads)
	m.mu.Lock()
	seen := m.upcoming
	m.mu.Unlock()
	if !p.hangs || seen.exempt {
		return false
	}
	old, _ := m.oldVoters(ctx, members)
	if len(old) == 0 {
		return false
	}
	why := whyHangs + " as the leader"
	m.c.Log.Warn("this binary gives up leadership in its trial", "which", why)
	if err := m.stepDown(ctx, members, old); err != nil && ctx.Err() == nil && m.c.Started.MayReject() {
		m.c.Log.Error("cannot give up leadership, rolling back to the previous binary", "error", err)
		m.c.Started.Reject(journal.CauseOther.Failure("%s", why))
	}
	return seen.caughtUp
}
