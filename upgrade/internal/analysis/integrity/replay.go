package integrity

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// Without a checksum, only its replay of the log shows that a restored binary has lost writes. An upgrade finds out
// whether the errors of a replay mean anything in this application, and the journal keeps the answer for the rollback.

// catchUp returns once this member has applied the log, or ctx is done.
func (m *Monitor) catchUp(ctx context.Context) {
	for m.c.Cluster.Sync(ctx) != nil && wait.For(ctx, time.Second) == nil {
	}
}

// verifyReplay records in the journal whether a binary on trial has replayed the log exactly.
func (m *Monitor) verifyReplay(ctx context.Context) {
	if !onTrial(m.c.Started) {
		return
	}
	m.catchUp(ctx)

	var witnesses []replica.Rejections
	for _, r := range m.askWitnesses(ctx, peer.Question{}) {
		if r.Rejections != nil {
			witnesses = append(witnesses, *r.Rejections)
		}
	}

	store := m.c.Started.Journal
	earlier := store.Now().ExactReplay
	exact := m.observer.ExactReplay(earlier, witnesses)
	if exact == earlier || ctx.Err() != nil {
		return
	}
	if err := store.Note(func(j *journal.Journal) { j.ExactReplay = exact }); err != nil {
		m.c.Log.Warn("cannot record the result of the replay in the journal", "error", err)
	}
}

// results returns this member's results for another one that compares its replay.
func (m *Monitor) results() *replica.Results {
	r := m.observer.Results()
	r.Exact = m.c.Started.Journal.Now().ExactReplay
	return &r
}

// compareReplay marks this replica as damaged if it has provably rejected a replayed entry that one of the newer members
// has applied. Without proof, it returns a warning. compared is false if none of them knows its results.
func (m *Monitor) compareReplay(newer []peer.Reply) (compared bool, warning string) {
	compared = len(newer) == 0
	for _, r := range newer {
		if r.Results == nil {
			continue
		}
		compared = true

		index, proof := m.observer.RejectedInReplay(*r.Results)
		if proof {
			m.recordDamage(rejectedEntry(index), 0)
			return true, ""
		}
		if index > 0 {
			warning = "its replay " + rejectedEntry(index) + "; unless its state is kept on disk, it has lost that write"
		}
	}
	return compared, warning
}
