package successor

import (
	"context"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// A member that is elected before it has received the old leader's baseline fetches it from the other voters.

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
