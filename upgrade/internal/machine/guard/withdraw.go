package guard

import (
	"context"
	"errors"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// Withdraw immediately rolls back a binary on trial that knows it cannot start. If excused is set, the binary is not
// recorded as failed. Withdraw returns only if the rollback fails or does not apply.
func (s *Started) Withdraw(why journal.Failure, excused bool) error {
	j := s.Journal.Now()
	if s.UpgradedFrom == "" || !j.TrialReversible() {
		return nil // there is no automatic rollback
	}
	// After a hand-over, the old process may be standing by to take over again. It checks the files itself.
	if !s.hasStandby(j) {
		if err := s.CheckRestorable(context.Background()); err != nil {
			return err
		}
	}
	var err error
	if excused {
		err = s.Journal.Edit(func(j *journal.Journal) { j.Excused = true })
	}
	return errors.Join(err, s.restoreAndRestart(why))
}
