package upgrade

import (
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
)

// noteEnded writes into the journal which runs the record r shows to be over. A restored
// backup takes the record back in time, and not the journal: so a run that comes back is known.
func noteEnded(s *guard.Started, r tracking.Run) error {
	j := s.Ledger.Now()
	var ended []string
	// A member that was away finds another run in the place of its own.
	if j.Run != "" && r.ID != "" && j.Run != r.ID && !j.HasEnded(j.Run) {
		ended = append(ended, j.Run)
	}
	if !r.Started.IsZero() && !r.Ended.IsZero() && !j.HasEnded(r.ID) {
		ended = append(ended, r.ID)
	}
	if len(ended) == 0 || j.Broken != nil || s.Program.Path == "" {
		return nil
	}
	return s.Ledger.Note(func(j *journal.Journal) {
		for _, run := range ended {
			j.NoteEnded(run)
		}
	})
}
