package successor

import (
	"context"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/secret"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
)

// failure records a failure of this binary as the leader, and returns it as a finding. hangs reports that this member
// does not apply the log.
func (m *Monitor) failure(
	ctx context.Context, trial *trial, why string, members []cluster.Member, hangs bool,
) response.Finding {
	// diverged means that an old voter has rejected a log entry that this member has applied.
	successors, diverged := m.oldVoters(ctx, members, peer.Question{})
	barred := m.rollbackBarred(ctx)
	if ctx.Err() != nil {
		return response.Finding{}
	}

	irreversible := diverged || barred
	isNew, failed := m.recordFailureOnce(trial, why, irreversible)

	found := response.Finding{Why: why}
	found.Case = consequence.Case{
		Finding:    consequence.LeaderFails,
		Phase:      consequence.Run,
		Setup:      consequence.Cluster,
		Reversible: failed, // a recorded failure stands, whatever has happened since
	}
	found.StepDown = func(ctx context.Context) { m.stepDownAfterFailure(ctx, members, successors, why, hangs) }
	if isNew {
		found.Then = func(context.Context, response.Outcome) { m.c.Wake() }
	}
	return found
}

// stepDownAfterFailure transfers leadership to one of successors, if there are any, because of the failure why.
func (m *Monitor) stepDownAfterFailure(
	ctx context.Context, members []cluster.Member, successors []string, why string, hangs bool,
) {
	if len(successors) == 0 {
		return
	}

	err := m.stepDown(ctx, members, successors)
	if err != nil && hangs {
		err = m.abandonHungLeader(ctx, members, why, err)
	}
	if err != nil && ctx.Err() == nil {
		m.c.Log.Warn("cannot give up leadership, retrying", "error", err)
	}
}

// recordFailureOnce records and logs why the binary has failed trial. Every poll calls it again until leadership is
// transferred, and isNew is true only for the first call. stepsDown reports that the member must give up leadership.
func (m *Monitor) recordFailureOnce(trial *trial, why string, irreversible bool) (isNew, stepsDown bool) {
	m.mu.Lock()
	isNew = m.trial == trial && trial.failure == "" && !trial.alarmOnly()
	if isNew {
		trial.irreversible = irreversible
		if trial.alarmOnly() {
			trial.finding = trial.finding.Worse(rule.Finding{Verdict: rule.Failed, Text: why})
		} else {
			m.recordFailure(why) // sets trial.failure
		}
	}
	stepsDown = trial.failure != "" // a failure that only raises the alarm leaves this empty
	route := trial.finding.Route
	m.mu.Unlock()

	if isNew {
		m.c.Log.Error("this binary has failed as the leader", "which", why, "steps_down", stepsDown)
	}
	if isNew && route != "" {
		m.c.Log.Warn("worst route as the leader "+secret.LogOnly, "route", route)
	}
	return isNew, stepsDown
}

// abandonHungLeader rolls this member back locally, because it hangs as the leader and its leadership transfer has
// failed with transferErr. If the cluster would lose its quorum without this member, it only returns transferErr.
func (m *Monitor) abandonHungLeader(ctx context.Context, members []cluster.Member, why string,
	transferErr error) error {
	if cluster.SafeToStop(members, cluster.MemberID(m.c.Self)) != nil {
		return transferErr
	}
	m.c.Log.Error("cannot give up leadership, rolling back to the previous binary", "error", transferErr)
	return m.c.Started.Abandon(ctx, why+" as the leader")
}

// recordFailure stores in the trial and the journal why this binary has failed as the leader. The caller holds m.mu.
func (m *Monitor) recordFailure(why string) {
	m.trial.failure = why
	m.editJournal(func(j *journal.Journal) { j.Bake.Leader.Failure = why })
}

// mustYield reports whether the member, which leads and has raised the alarm, fails so totally that an old voter should
// lead instead. hangs reports that it does not apply the log.
func (t *trial) mustYield(hangs bool) bool {
	if t.finished || t.skipped {
		return false
	}
	if t.stepDowns >= limits.MaxLeadershipReturns { // leadership keeps coming back
		return false
	}

	requestsFail := t.ownOutage() == rule.Degraded || t.followers == rule.Degraded
	return hangs || requestsFail || t.finding.Verdict == rule.Failed
}

// outage returns the finding about a leader that fails totally under its alarm.
func (m *Monitor) outage(ctx context.Context, trial *trial, members []cluster.Member, hangs bool) response.Finding {
	question := peer.Question{Progress: !hangs} // nobody catches up with a hanging leader
	successors, diverged := m.oldVoters(ctx, members, question)

	m.mu.Lock()
	found := response.Finding{Case: trial.caseOf(consequence.LeaderOutage)}
	m.mu.Unlock()

	found.Standby = len(successors) > 0
	found.Reversible = found.Standby && !diverged && !m.rollbackBarred(ctx)
	found.StepDown = func(ctx context.Context) { m.yield(ctx, trial, members, successors) }
	return found
}

// yield returns leadership to one of successors, without failing the run.
func (m *Monitor) yield(ctx context.Context, trial *trial, members []cluster.Member, successors []string) {
	err := m.stepDown(ctx, members, successors)
	m.c.Log.Warn("returning leadership to the previous version, since requests keep failing", "error", err)
	if err != nil {
		return
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	trial.stepDowns++
}

// rollbackBarred reports whether this binary is known not to be rolled back automatically.
func (m *Monitor) rollbackBarred(ctx context.Context) bool {
	obstacle, known := m.c.WhyNoRollback(ctx)
	if known && obstacle != "" {
		return true
	}
	return m.c.Started.Journal.Now().Bake.Barred != ""
}

// oldVoters sends question to the voters, and returns those that run another version and are fit to lead. diverged
// reports that such a voter has rejected a log entry that this member has applied, which rules out a rollback.
func (m *Monitor) oldVoters(
	ctx context.Context, members []cluster.Member, question peer.Question,
) (fit []string, diverged bool) {
	ctx, cancel := wait.Within(ctx, askTimeout)
	defer cancel()

	own := m.c.Rejections()
	for _, reply := range m.c.Peers.Question(ctx, peer.Voters(members), question) {
		if reply.Err != nil || reply.Version == m.c.Started.Identity.Version {
			continue
		}

		if hasDiverged(reply.Rejections, own) {
			diverged = true
		} else if reply.Standing.Damaged == "" && !reply.Standing.Stalled {
			fit = append(fit, string(reply.Member.ID))
		}
	}
	return fit, diverged
}

// hasDiverged reports whether the replica of voter has rejected a log entry that the replica of own has applied. Either
// is nil if its replica is not observed.
func hasDiverged(voter, own *replica.Rejections) bool {
	if voter == nil || own == nil {
		return false
	}
	index, _ := voter.Compare(*own)
	return index > 0
}

// stepDown transfers leadership to one of successors, preferably the first.
func (m *Monitor) stepDown(ctx context.Context, members []cluster.Member, successors []string) error {
	ctx, cancel := wait.Within(ctx, stepDownTimeout)
	defer cancel()
	return Transfer(ctx, m.c.Cluster, members, successors[0], successors)
}

// Transfer asks the backend to transfer leadership to the member named to. A backend may fall back to another healthy
// voter, so Transfer keeps it from choosing any of members that is not among allowed.
func Transfer(ctx context.Context, backend cluster.Membership, members []cluster.Member, to string,
	allowed []string) error {
	for _, member := range members {
		if member.ID != backend.Self() && !slices.Contains(allowed, string(member.ID)) {
			ctx = cluster.Ignore(ctx, member.ID)
		}
	}
	return backend.TransferLeadership(ctx, cluster.MemberID(to))
}
