package integrity

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// Without a checksum, only its replay of the log shows that a restored binary has lost writes. An upgrade finds out
// whether the errors of a replay mean anything in this application, and the journal keeps the answer for the rollback.

// verifyReplay records in the journal whether a binary on trial has replayed the log exactly.
func (m *Monitor) verifyReplay(ctx context.Context) {
	if !onTrial(m.c.Started) {
		return
	}
	m.catchUp(ctx)
	witnesses := undisputedRejections(m.askWitnesses(ctx, peer.Question{}))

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
	own := m.observer.Results()
	own.Exact = m.c.Started.Journal.Now().ExactReplay
	return &own
}

// ResultsForRollback returns this member's results for the binary that a rollback restores here, or nil.
func (m *Monitor) ResultsForRollback() json.RawMessage {
	if m.observer == nil {
		return nil
	}
	data, _ := json.Marshal(m.results()) // on error, that binary has no witness
	return data
}

// compareReplay compares this replica's results with those of the newer members, and returns a warning as
// checkReplay does. compared is false if none of them knows its results.
func (m *Monitor) compareReplay(newer []peer.Reply) (compared bool, warning string) {
	var witnesses []replica.Results
	for _, reply := range newer {
		if reply.Results != nil {
			witnesses = append(witnesses, *reply.Results)
		}
	}

	warning = m.checkReplay("other members", witnesses...)
	return len(witnesses) > 0, warning
}

// compareWithPredecessor is like compareReplay for the last member, whose only witness is the newer binary that it has
// replaced.
func (m *Monitor) compareWithPredecessor(voters []peer.Reply) (warning string) {
	rollback := m.c.Started.Journal.Now().Rollback
	if !comparesAfterRollback(m.c.Started) {
		return ""
	}

	var witness replica.Results
	if err := json.Unmarshal(rollback.Results, &witness); err != nil {
		return ""
	}

	// Any voter may know that the replays of the newer binary are exact.
	for _, reply := range voters {
		if reply.Results != nil {
			witness.Exact = cmp.Or(witness.Exact, reply.Results.Exact)
		}
	}
	return m.checkReplay(rollback.Analysis.OldVersion, witness)
}

// checkReplay marks this replica as damaged if it has provably rejected an entry that one of witnesses has applied.
// Without proof, it returns a warning. who names the witnesses.
func (m *Monitor) checkReplay(who string, witnesses ...replica.Results) (warning string) {
	for _, witness := range witnesses {
		index, proof := m.observer.RejectedInReplay(witness)
		if proof {
			m.recordDamage(rejectedEntry(index, who), unknownEntry)
			return ""
		}
		if index > 0 {
			warning = "its replay " + rejectedEntry(index, who) +
				"; unless its state is kept on disk, it has lost that write"
		}
	}
	return warning
}
