package successor

import (
	"context"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// fail records that this binary has failed as the leader, and transfers leadership to a voter with the old binary.
// hangs reports that it does not apply the log.
func (m *Monitor) fail(ctx context.Context, trial *trial, why string, members []cluster.Member, hangs bool) {
	successors, diverged := m.oldVoters(ctx, members, peer.Question{})
	barred := m.rollbackBarred(ctx)
	if ctx.Err() != nil {
		return
	}

	// Later polls call fail again until the transfer succeeds, but the failure is recorded only once.
	m.mu.Lock()
	isNew := trial.failure == "" && !trial.alarmOnly && m.trial == trial
	if isNew {
		if diverged || barred {
			// The release cannot be rolled back, so the failure only raises the alarm.
			trial.alarmOnly = true
			trial.finding = trial.finding.Worse(rule.Finding{Verdict: rule.Failed, Text: why})
		} else {
			m.recordFailure(why)
		}
	}
	stepsDown := trial.failure != ""
	route := trial.finding.Route
	m.mu.Unlock()

	if isNew {
		m.c.Log.Error("this binary has failed as the leader", "which", why, "route", route, "steps_down", stepsDown)
		defer m.c.Wake()
	}
	if !stepsDown || len(successors) == 0 {
		return
	}

	// A leader that hangs and cannot transfer rolls back locally, provided that quorum holds without it.
	err := m.stepDown(ctx, members, successors)
	stuck := err != nil && hangs
	if stuck && cluster.SafeToStop(members, cluster.MemberID(m.c.Self)) == nil {
		m.c.Log.Error("cannot give up leadership, rolling back to the previous binary", "error", err)
		err = m.c.Started.Abandon(ctx, why+" as the leader")
	}
	if err != nil && ctx.Err() == nil {
		m.c.Log.Warn("cannot give up leadership, retrying", "error", err)
	}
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

// yield transfers leadership to a voter with the old binary that is caught up, unless a rollback is ruled out.
func (m *Monitor) yield(ctx context.Context, trial *trial, members []cluster.Member, hangs bool) {
	question := peer.Question{Progress: !hangs} // nobody catches up with a hanging leader
	successors, diverged := m.oldVoters(ctx, members, question)
	if len(successors) == 0 || diverged || m.rollbackBarred(ctx) {
		return
	}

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
) (fit []cluster.MemberID, diverged bool) {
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
			fit = append(fit, reply.Member.ID)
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
func (m *Monitor) stepDown(ctx context.Context, members []cluster.Member, successors []cluster.MemberID) error {
	ctx, cancel := wait.Within(ctx, stepDownTimeout)
	defer cancel()

	// Keep the backend from choosing any other member.
	for _, member := range members {
		if !slices.Contains(successors, member.ID) && string(member.ID) != m.c.Self {
			ctx = cluster.Ignore(ctx, member.ID)
		}
	}
	return m.c.Cluster.TransferLeadership(ctx, successors[0])
}
