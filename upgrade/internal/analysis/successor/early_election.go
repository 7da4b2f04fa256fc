package successor

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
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
	run := &v.Run
	healthy := v.Local.Rejoin != nil && v.Local.Rejoin.Trouble == ""
	m.upcoming = upcomingTrial{
		exempt:   run.Status == tracking.Working && !decide.HasLeaderTrial(run),
		caughtUp: m.upcoming.caughtUp || healthy,
	}

	self, _ := v.MemberOf(v.Self)
	mayLead := self.Voter && !v.Standalone()
	hasTurn := run.Turn(v.Self) != nil
	if decide.AnalyzesCanaries(run) && mayLead && hasTurn {
		m.upcoming.run = run.ID
		m.upcoming.chain = run.Chain()
	}
}

// checkInOwnTrial is Check during the ordinary trial that follows a restart with a new binary. It finds a member that
// is elected meanwhile, and hangs. Once the binary is accepted, it starts the leader's trial.
func (m *Monitor) checkInOwnTrial(ctx context.Context) response.Finding {
	started := m.c.Started
	select {
	case <-started.Trial.Over:
		// Over closes even if the trial got no result. OnTrial then stays true, and the process is about to exit.
		if started.OnTrial() {
			m.poller = poller{}
			return response.Finding{}
		}
	case <-ctx.Done():
	case <-time.After(m.poller.delay):
	}

	if !started.OnTrial() {
		m.beginTrialAfterAcceptance(m.poller.hungInOwnTrial)
		m.poller = poller{}
		return response.Finding{}
	}

	m.poller.delay = time.Second
	return m.pollOnTrial(ctx, &m.poller)
}

// beginTrialAfterAcceptance starts the leader's trial from the facts saved in m.upcoming. The control loop might start
// it too late, since it may not read the record again before an election. hung means that the binary has already hung
// as the leader.
func (m *Monitor) beginTrialAfterAcceptance(hung bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.trial == nil && m.upcoming.run != "" && m.c.Started.Observed() {
		m.begin(m.upcoming.run, m.upcoming.chain)
	}

	// A binary that hung, but was accepted anyway, has failed its trial as the leader.
	if hung && m.trial != nil && m.trial.inRun() {
		m.recordFailure(whyHangs)
		m.c.Wake()
	}
}

// pollOnTrial returns a finding if this member leads but does not apply the log.
func (m *Monitor) pollOnTrial(ctx context.Context, poller *poller) response.Finding {
	members, err := m.members(ctx)
	if err != nil {
		return response.Finding{}
	}

	// Without a quorum every leader fails, and a single voter has no successor.
	voters := peer.Voters(members)
	enoughVoters := len(voters) >= max(2, cluster.Needed(members))
	leads := enoughVoters && m.isLeaderAmong(voters)
	poller.sync(ctx, m.c.Cluster, leads)

	m.mu.Lock()
	upcoming := m.upcoming
	m.mu.Unlock()
	if !poller.hangs || upcoming.exempt { // a run without a leader's trial is exempt from this check
		return response.Finding{}
	}

	successors, _ := m.oldVoters(ctx, members, peer.Question{})
	found := response.Finding{Why: whyHangs}
	found.Case = consequence.Case{
		Finding:    consequence.LeaderFails,
		Phase:      consequence.Trial,
		Setup:      consequence.Cluster,
		Reversible: true, // a leader that applies nothing has no better alternative
		Standby:    len(successors) > 0,
	}
	found.StepDown = func(ctx context.Context) {
		m.stepDownOrRollBack(ctx, members, successors)

		// If the binary has been healthy before, the hang is a failure rather than a slow start.
		poller.hungInOwnTrial = poller.hungInOwnTrial || upcoming.caughtUp
	}
	return found
}

// stepDownOrRollBack transfers leadership from this hanging member to one of successors. The binary may only be
// catching up, so it is rolled back only if the transfer fails.
func (m *Monitor) stepDownOrRollBack(ctx context.Context, members []cluster.Member, successors []string) {
	why := whyHangs + " as the leader"
	m.c.Log.Warn("this binary gives up leadership in its trial", "which", why)
	err := m.stepDown(ctx, members, successors)

	transferFailed := err != nil && ctx.Err() == nil
	if transferFailed && m.c.Started.MayReject() {
		m.c.Log.Error("cannot give up leadership, rolling back to the previous binary", "error", err)
		m.c.Started.Reject(journal.CauseOther.Failure("%s", why))
	}
}
