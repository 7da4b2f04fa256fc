package integrity

import (
	"encoding/json"

	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// Without a checksum, only its replay of the log shows that a restored binary has lost writes. A state on disk may
// reject replayed entries although it has lost nothing. Only an operator can tell the two apart, so both count as
// damage.

// results returns this member's results for another one that compares its replay.
func (m *Monitor) results() *replica.Results {
	own := m.observer.Results()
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

// compareReplay compares this replica's results with those of the newer members, and reports whether any of them knows
// its results.
func (m *Monitor) compareReplay(newer []peer.Reply) (compared bool) {
	for _, reply := range newer {
		if reply.Results != nil {
			m.checkReplay("other members", *reply.Results)
			compared = true
		}
	}
	return compared
}

// compareWithPredecessor compares this replica's results with those of the newer binary that it has replaced. That is
// the only witness for the last member, and for entries that the other members have found in a snapshot.
func (m *Monitor) compareWithPredecessor() {
	if !comparesAfterRollback(m.c.Started) {
		return
	}

	rollback := m.c.Started.Journal.Now().Rollback
	var witness replica.Results
	if err := json.Unmarshal(rollback.Results, &witness); err != nil {
		return
	}
	m.checkReplay(rollback.Analysis.OldVersion, witness)
}

// checkReplay marks this replica as damaged if it has rejected an entry that witness has applied. who names the
// witness.
func (m *Monitor) checkReplay(who string, witness replica.Results) {
	index, mayBeOnDisk := m.observer.RejectedInReplay(witness)
	if index == 0 {
		return
	}

	text := rejectedEntry(index, who)
	if mayBeOnDisk {
		text += "; that write is lost, unless a state on disk has it"
	}
	m.recordDamage(text, unknownEntry)
}
