package successor

import (
	"bytes"
	"context"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// The old leader sends its traffic baseline with each question. A member that is elected before it has received the
// baseline fetches it from the other voters.

// Baseline returns the old leader's traffic in a run, as this member has sent or received it, or else that of an earlier
// run that did not finish. It returns nil if there is neither. A new leader compares its own traffic with the result.
func (m *Monitor) Baseline(run string) *journal.LeaderBaseline {
	m.mu.Lock()
	defer m.mu.Unlock()

	stored := m.c.Started.Journal.Now().OldLeader
	for _, candidate := range []journal.LeaderBaseline{m.sent, m.received, stored} {
		if candidate.Run == run && candidate.Baseline != nil {
			return &candidate
		}
	}

	if run == "" || m.unfinished.Baseline == nil {
		return nil
	}
	inherited := m.unfinished
	inherited.Run = run
	return &inherited
}

// storeBaseline writes the old leader's traffic to the journal.
func (m *Monitor) storeBaseline(oldLeader journal.LeaderBaseline) {
	base, _ := rule.Decode(oldLeader.Baseline)
	m.editJournal(func(j *journal.Journal) {
		j.OldLeader = oldLeader

		// Its routes stay in the journal for a rollback to its version.
		if j.Observer(oldLeader.Version) != nil {
			j.NoteObserver(oldLeader.Version, base.RouteKeys())
		}
	})
}

// keepUnfinished stores the baseline of q in m.unfinished, if q announces a leadership transfer. The caller holds m.mu.
func (m *Monitor) keepUnfinished(q peer.Question) {
	hasBaseline := q.Traffic != nil && q.Traffic.Baseline != nil
	if q.Transfer != "" && hasBaseline {
		m.unfinished = *q.Traffic
	}
}

// fetchBaseline asks the other voters for the old leader's traffic baseline, if trial lacks one. Later calls repeat the
// request until all voters have answered.
func (m *Monitor) fetchBaseline(ctx context.Context, trial *trial, members []cluster.Member) {
	m.mu.Lock()
	due := trial.lacksBaseline() && !trial.fetched
	m.mu.Unlock()
	if !due {
		return
	}

	ctx, cancel := wait.Within(ctx, askTimeout)
	defer cancel()
	replies := m.c.Peers.Question(ctx, peer.Voters(members), peer.Question{Baseline: trial.run})

	m.mu.Lock()
	defer m.mu.Unlock()
	trial.fetched = true
	for _, reply := range replies {
		if reply.Err != nil {
			trial.fetched = false
		}

		// The trial may have ended or received a baseline while m.mu was not held.
		stillWanted := m.trial == trial && trial.lacksBaseline()
		if reply.Traffic != nil && stillWanted {
			trial.setBaseline(*reply.Traffic, m.c.Meter)
			m.storeBaseline(*reply.Traffic)
		}
	}
}

// Question returns the coordinator's question to other members. While the coordinator still runs the old binary, the
// question carries its traffic as the baseline for the next leader. transfer announces that it is about to transfer
// leadership.
func (m *Monitor) Question(v decide.View, transfer bool) peer.Question {
	var question peer.Question
	if transfer {
		question.Transfer = v.Self
	}

	judgedRun := v.Run.Status == tracking.Working && decide.Judges(&v.Run)
	if !judgedRun || v.Finished(v.Self) {
		return question
	}

	current := m.ownBaseline(&v)

	m.mu.Lock()
	defer m.mu.Unlock()

	current = m.withProvenTraffic(current)

	// Questions carry m.sent, which is refreshed periodically, and a final time when the transfer is announced.
	if m.dueToSend(current, transfer) {
		m.final = transfer
		m.replaceSent(&v, current)
	}
	sent := m.sent
	question.Traffic = &sent
	m.keepUnfinished(question)
	return question
}

// withProvenTraffic returns own, this member's baseline, unless the member runs a release that has not reached all
// members. Its traffic then proves nothing, so that of the last leadership transfer replaces it. The caller holds m.mu.
func (m *Monitor) withProvenTraffic(own journal.LeaderBaseline) journal.LeaderBaseline {
	unproven := m.trial != nil && !m.trial.finished
	lastTransfer := m.unfinished
	if unproven && lastTransfer.Baseline != nil {
		own.Baseline = lastTransfer.Baseline
		own.Before = lastTransfer.Before
	}
	return own
}

// ownBaseline returns this member's current traffic as the leader, as a baseline for the run of v.
func (m *Monitor) ownBaseline(v *decide.View) journal.LeaderBaseline {
	own := journal.LeaderBaseline{Run: v.Run.ID, Version: v.Local.Version, Length: v.Run.Rules.MinHealthy}
	if v.Run.Kind == tracking.KindRollback { // its watch outlasts a retry
		own.Run = v.Run.Chain()
	}
	own.Baseline, own.Before = m.c.Canary.LeaderTraffic()
	return own
}

// dueToSend reports whether current replaces m.sent, the baseline that questions carry. That happens periodically,
// and a last time when a leadership transfer is announced. The caller holds m.mu.
func (m *Monitor) dueToSend(current journal.LeaderBaseline, announcesTransfer bool) bool {
	if current.Run != m.sent.Run {
		return true // m.sent belongs to an earlier run
	}

	// A leader discards its traffic when it loses leadership, so what it has after the transfer is useless.
	if m.final || current.Baseline == nil {
		return false
	}
	return announcesTransfer || time.Since(m.sentAt) >= resendInterval
}

// replaceSent makes current the baseline that this member sends to its successors. The caller holds m.mu.
func (m *Monitor) replaceSent(v *decide.View, current journal.LeaderBaseline) {
	// The successor's trial waits for the requests that this leader had, unless MinHealthy asks for a short one.
	if !limits.ShortensTrials(m.c.MinHealthy) {
		base, _ := rule.Decode(current.Baseline)
		current.Length = max(current.Length, base.Patience())
	}
	m.sent = current
	m.sentAt = time.Now()

	// This member may lead again with its next binary. Under an alarm, the stored baseline is the last good one.
	alarmed := decide.Alarmed(&v.Run, v.Local.Version) || v.Run.Unhealthy == v.Local.Version
	keepsLastGood := alarmed && v.Run.Kind != tracking.KindRollback
	if current.Baseline != nil && !keepsLastGood {
		m.storeBaseline(current)
	}
}

// Answer stores what the leader has attached to question, its health query: its traffic baseline, and the announcement
// of a leadership transfer or a warm-up. If this member becomes the next leader, it is judged against that baseline.
func (m *Monitor) Answer(question peer.Question) {
	if question.WarmUp > 0 {
		m.c.Canary.Excuse(question.WarmUp)
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	m.keepUnfinished(question)
	if question.Traffic != nil {
		m.received = *question.Traffic
	}
	if question.Transfer != "" {
		m.transferFrom = question.Transfer
		m.transferAt = time.Now()
	}

	// Apply the stored baseline and transfer to the trial. If there is no trial yet, it applies them when it begins.
	if m.trial != nil && m.trial.takesBaseline() {
		m.applyReceived()
	}
}

// applyReceived stores the old leader's traffic baseline in the trial and the journal, unless this member has already
// led. If a leadership transfer was just announced, it also notes that a crash now counts as a leader's. The caller
// holds m.mu.
func (m *Monitor) applyReceived() {
	trial := m.trial
	received := m.received
	stored := m.c.Started.Journal.Now().OldLeader

	newFigures := received.Baseline != nil && !bytes.Equal(received.Baseline, stored.Baseline)
	isNew := received.Run != stored.Run || newFigures
	if received.Run == trial.run && isNew && trial.led == 0 {
		trial.setBaseline(received, m.c.Meter)
		m.storeBaseline(received)
	}

	// After this moment, the poll decides.
	transferAnnounced := time.Since(m.transferAt) < askTimeout
	if transferAnnounced && !trial.watch {
		m.setMayLead(true)
	}
}
