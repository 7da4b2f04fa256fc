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
	for _, b := range []journal.LeaderBaseline{m.sent, m.received, m.c.Started.Journal.Now().OldLeader} {
		if b.Run == run && b.Baseline != nil {
			return &b
		}
	}
	if b := m.unfinished; run != "" && b.Baseline != nil {
		b.Run = run
		return &b
	}
	return nil
}

// storeBaseline writes the old leader's traffic b to the journal. Its routes stay there for a rollback to its version.
func (m *Monitor) storeBaseline(b journal.LeaderBaseline) {
	base, _ := rule.Decode(b.Baseline)
	m.editJournal(func(j *journal.Journal) {
		j.OldLeader = b
		if j.Observer(b.Version) != nil {
			j.NoteObserver(b.Version, base.RouteKeys())
		}
	})
}

// keepUnfinished stores the baseline of q in m.unfinished, if q announces a leadership transfer. The caller holds m.mu.
func (m *Monitor) keepUnfinished(q peer.Question) {
	if q.Transfer != "" && q.Traffic != nil && q.Traffic.Baseline != nil {
		m.unfinished = *q.Traffic
	}
}

// fetchBaseline asks the other voters for the old leader's traffic baseline, if t lacks one. Later calls repeat the
// request until all voters have answered.
func (m *Monitor) fetchBaseline(ctx context.Context, t *trial, members []cluster.Member) {
	m.mu.Lock()
	due := t.judge == nil && !t.fetched && t.takesBaseline()
	m.mu.Unlock()
	if !due {
		return
	}
	ctx, cancel := wait.Within(ctx, askTimeout)
	defer cancel()
	replies := m.c.Peers.Question(ctx, peer.Voters(members), peer.Question{Baseline: t.run})
	m.mu.Lock()
	defer m.mu.Unlock()
	t.fetched = true
	for _, r := range replies {
		t.fetched = t.fetched && r.Err == nil
		if b := r.Traffic; b != nil && t.judge == nil && m.trial == t && t.takesBaseline() {
			t.setBaseline(*b, m.c.Meter)
			m.storeBaseline(*b)
		}
	}
}
