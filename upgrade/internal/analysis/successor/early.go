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

// A member may win an election during its own turn, before its trial as the leader has begun. If it hangs then, the
// record becomes unavailable, which pauses its ordinary trial and blocks every control loop.

// An upcomingTrial holds the facts needed to start the leader's trial without the record. They are saved while the
// binary is in its ordinary trial.
type upcomingTrial struct {
	exempt     bool   // the run has no leader's trial
	run, chain string // the run whose leader's trial begins on acceptance; "" if none
	caughtUp   bool   // the binary has been healthy, so a hang is not a slow start
}

// updateUpcoming saves from v the facts needed to start this member's trial as the leader later, when the record may be
// unreadable. The caller holds m.mu.
func (m *Monitor) updateUpcoming(v *decide.View) {
	r := v.Run
	m.upcoming = upcomingTrial{
		exempt:   r.Status == tracking.Working && !decide.HasLeaderTrial(&r),
		caughtUp: m.upcoming.caughtUp || v.Local.Rejoin != nil && v.Local.Rejoin.Trouble == "",
	}
	if self, _ := v.MemberOf(v.Self); decide.AnalyzesCanaries(&r) && self.Voter && !v.Standalone() && r.Turn(v.Self) != nil {
		m.upcoming.run, m.upcoming.chain = r.ID, r.Chain()
	}
}

// guardOwnTrial makes this member step down if it is elected and hangs while its binary is still in the trial that
// follows its restart. When that is over, it starts the leader's trial (a second test, of the binary as the leader) and
// returns, since the control loop may not read the record again before an election.
func (m *Monitor) guardOwnTrial(ctx context.Context) {
	s := m.c.Started
	if m.c.InFleet || !s.OnTrial() || s.Journal.Now().IsRollback() {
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
	if next := m.upcoming; m.trial == nil && next.run != "" && s.Observed() {
		m.begin(next.run, next.chain)
	}
	if t := m.trial; failed && t != nil && t.ended.IsZero() { // the binary hung, but was accepted anyway
		t.failure = whyHangs
		m.editJournal(func(j *journal.Journal) { j.Bake.Leader.Failure = whyHangs })
		m.c.Wake()
	}
}

// pollOnTrial transfers leadership to a voter with the old binary, if this member leads but does not apply the log. The
// binary may only be catching up, so it is rolled back only if the transfer fails. failed reports that it hangs
// although it had already caught up.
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
	old, _ := m.oldVoters(ctx, members, peer.Question{})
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
