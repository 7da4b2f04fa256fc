package successor

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Outside its trial, a leader is still watched for total failure in two cases: its release has not reached all members,
// or a rollback has restored it. Both follow from journal and record, so a restart changes nothing. Such a watch is a
// trial that has ended, and can only raise the alarm or return leadership.

// updateWatch begins or ends the watch. The caller holds m.mu.
func (m *Monitor) updateWatch(v *decide.View) {
	j := m.c.Started.Journal.Now()
	self, _ := v.MemberOf(v.Self)
	a := j.Judged()
	installed := a.ID != "" && string(a.New) == v.Local.Digest
	mayLead := self.Voter && !v.Fleet && !v.Standalone()
	alarmed := decide.Alarmed(&v.Run, v.Local.Version)

	restored := a.ID == j.Rollback.Analysis.ID
	wanted := !v.Local.OnTrial && !decide.Proven(&v.Run, a.Run, v.Local.Version)
	if restored {
		wanted = v.Local.OnTrial || m.c.Started.Observed() || alarmed
	}
	wanted = wanted && installed && mayLead && v.Run.Committed.IsZero()

	switch t := m.trial; {
	case t == nil && wanted:
		m.beginWatch(a.Run, restored)
	case t != nil && t.watch && !wanted:
		m.end()
	}

	atRest := v.Run.Status == tracking.Finished && !m.c.Started.Observed() && !alarmed
	if j.OldLeader.Run != "" && (atRest || !v.Run.Committed.IsZero()) { // it contains request paths
		m.editJournal(func(j *journal.Journal) { j.OldLeader = journal.LeaderBaseline{} })
	}
}

// beginWatch starts the watch of the binary that the run chain has installed. The caller holds m.mu.
func (m *Monitor) beginWatch(chain string, restored bool) {
	m.trial = &trial{
		run: chain, chain: chain, limit: limits.MaxTrial, ended: time.Now(),
		watch: true, alarmOnly: true, restored: restored, finished: restored,
	}

	stored := m.c.Started.Journal.Now().OldLeader
	if !restored || stored.Run == chain {
		m.trial.setBaseline(stored, m.c.Meter)
	}
	if restored {
		m.applyReceived()
	} else if m.unfinished.Baseline == nil {
		m.unfinished = stored
	}
	wait.Signal(m.wakeup)
}

// watchVerdict is trial.verdict for a watch that has found no failure.
func (t *trial) watchVerdict(after tracking.Traffic) (verdict, text string) {
	switch {
	case t.judge == nil:
	case t.leads && t.judge.OnlyFails():
		return tracking.VerdictPending, canary.OnlyFails + ", as the leader"
	case t.judge.Served() && t.led >= limits.LeaderRecoveryTime: // any earlier, it could end an alarm by mistake
		return tracking.VerdictPassed, "was judged as the leader by " + humanize.Count(int(after.Requests), "request", "requests")
	}
	return tracking.VerdictNotJudged, "was not judged as the leader"
}

// reportsAsLeader chooses between the two results of a restored binary. Commands wait for a pending verdict, so only an
// alarm may hide one. Otherwise usual is the choice.
func reportsAsLeader(asLeader, asMember *tracking.Analysis, usual bool) bool {
	switch {
	case asMember == nil, asMember.Verdict == tracking.VerdictDegraded, asLeader.Verdict == tracking.VerdictDegraded:
		return usual
	case asMember.Verdict == tracking.VerdictPending:
		return false
	}
	return usual || asLeader.Verdict == tracking.VerdictPending
}
