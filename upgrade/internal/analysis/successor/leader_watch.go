package successor

import (
	"time"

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

// updateWatch begins or ends the watch, which checks a leader outside its trial for total failure. It also deletes the
// old leader's baseline from the journal in due course. The caller holds m.mu.
func (m *Monitor) updateWatch(v *decide.View) {
	state := m.c.Started.Journal.Now()
	lastTurn := state.Judged()
	restored := lastTurn.ID == state.Rollback.Analysis.ID
	wanted := m.needsWatch(v, lastTurn, restored)

	watching := m.trial != nil && m.trial.watch
	switch {
	case wanted && m.trial == nil:
		m.beginWatch(lastTurn.Run, restored)
	case !wanted && watching:
		m.end()
	}

	// The old leader's baseline contains request paths, so it is deleted once it is no longer needed.
	if state.OldLeader.Run != "" && !m.needsOldBaseline(v) {
		m.editJournal(func(j *journal.Journal) { j.OldLeader = journal.LeaderBaseline{} })
	}
}

// needsOldBaseline reports whether this member may still be compared with the old leader's traffic.
func (m *Monitor) needsOldBaseline(v *decide.View) bool {
	if !v.Run.Committed.IsZero() {
		return false // a commit ends every trial and watch
	}
	if v.Run.Status != tracking.Finished {
		return true
	}

	// After its run, a trial lasts as long as the observation, or an alarm.
	return m.c.Started.Observed() || decide.Alarmed(&v.Run, v.Local.Version)
}

// needsWatch reports whether the running binary must be watched as the leader. lastTurn is the analysis of this
// member's last turn, and restored reports that this turn was a rollback.
func (m *Monitor) needsWatch(v *decide.View, lastTurn *journal.Analysis, restored bool) bool {
	self, _ := v.MemberOf(v.Self)
	mayLead := self.Voter && electsLeaders(v)
	installed := lastTurn.ID != "" && string(lastTurn.New) == v.Local.Digest
	committed := !v.Run.Committed.IsZero()
	if !mayLead || !installed || committed {
		return false
	}

	if restored {
		return v.Local.OnTrial || m.c.Started.Observed() || decide.Alarmed(&v.Run, v.Local.Version)
	}

	// An accepted release is watched until it has reached all members.
	return !v.Local.OnTrial && !decide.Proven(&v.Run, lastTurn.Run, v.Local.Version)
}

// beginWatch starts a watch: a trial as the leader that counts as ended, and so causes no rollback. chain is the ID of
// the run that has installed the binary, and restored reports that this run was a rollback. The caller holds m.mu.
func (m *Monitor) beginWatch(chain string, restored bool) {
	m.trial = &trial{
		run:      chain,
		chain:    chain,
		limit:    limits.MaxTrial,
		ended:    time.Now(),
		finished: restored,
		watch:    true,
		restored: restored,
	}

	oldLeader := m.c.Started.Journal.Now().OldLeader // the old leader's traffic baseline
	if restored {
		m.adoptBaselineAfterRollback(oldLeader)
	} else {
		m.adoptBaselineAfterUpgrade(oldLeader)
	}
	wait.Signal(m.wakeup)
}

// adoptBaselineAfterRollback gives a new watch its baseline, which must come from the watched rollback. That is either
// stored, the one in the journal, or one that the leader has sent since. The caller holds m.mu.
func (m *Monitor) adoptBaselineAfterRollback(stored journal.LeaderBaseline) {
	if stored.Run == m.trial.chain {
		m.trial.setBaseline(stored, m.c.Meter)
	}
	m.applyReceived()
}

// adoptBaselineAfterUpgrade gives a new watch the baseline stored in the journal. An upgrade is watched because it has
// not finished, so the baseline is kept for the next run too. The caller holds m.mu.
func (m *Monitor) adoptBaselineAfterUpgrade(stored journal.LeaderBaseline) {
	m.trial.setBaseline(stored, m.c.Meter)
	if m.unfinished.Baseline == nil {
		m.unfinished = stored
	}
}

// watchVerdict is trial.verdict for a watch that has found no failure.
func (t *trial) watchVerdict(after tracking.Traffic) (verdict, text string) {
	const notJudged = "was not judged as the leader"
	if t.judge == nil {
		return tracking.VerdictNotJudged, notJudged
	}

	if t.leads && t.judge.OnlyFails() {
		return tracking.VerdictPending, canary.OnlyFails + ", as the leader"
	}

	// Any earlier, a pass could end an alarm by mistake.
	if t.judge.Served() && t.led >= limits.LeaderRecoveryTime {
		return tracking.VerdictPassed, describePass(after)
	}
	return tracking.VerdictNotJudged, notJudged
}
