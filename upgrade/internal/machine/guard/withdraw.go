package guard

import (
	"context"
	"errors"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// Withdraw puts the previous program back at once, for a program on trial that knows that it
// cannot start. An excused program is not
// remembered as one that has failed. If Withdraw returns, this program is still in place.
func (s *Started) Withdraw(why journal.Failure, excused bool) error {
	j := s.Ledger.Now()
	if s.UpgradedFrom == "" || j.Guard == nil || j.NoWayBack {
		return nil // nothing is put back by itself
	}
	if !s.hasStandby(j) { // else that one looks
		if err := s.Returnable(context.Background()); err != nil {
			return err
		}
	}
	var err error
	if excused {
		err = s.Ledger.Edit(func(j *journal.Journal) { j.Excused = true })
	}
	return errors.Join(err, s.restoreAndRestart(why))
}
