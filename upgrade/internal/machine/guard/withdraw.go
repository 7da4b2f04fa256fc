package guard

import (
	"context"
	"errors"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// Withdraw immediately rolls back a binary on trial that knows it cannot start. If excused is set, the binary is not
// recorded as failed. Withdraw returns only if the rollback fails or does not apply.
func (s *Started) Withdraw(why journal.Failure, excused bool) error {
	state := s.Journal.Now()
	if s.UpgradedFrom == "" || !state.TrialReversible() {
		return nil // there is no automatic rollback
	}

	// After a hand-over, the old process may be standing by to take over again. It checks the files itself.
	if !s.hasStandby(state) {
		if err := s.CheckRestorable(context.Background()); err != nil {
			return err
		}
	}

	// The rollback goes ahead even if the excuse cannot be written.
	var excuseErr error
	if excused {
		excuseErr = s.Journal.Edit(func(j *journal.Journal) { j.Excused = true })
	}
	rollbackErr := s.restoreAndRestart(why)
	return errors.Join(excuseErr, rollbackErr)
}
