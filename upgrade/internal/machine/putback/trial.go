package putback

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// What is put back in place of a program on trial, and whether, is decided as at a start: by
// the table of package journal.

// planTrial fills in the versions for a program on trial, or for a put-back that has begun.
func (p *Plan) planTrial(ctx context.Context, s *guard.Started, f journal.Found, to string) error {
	j := s.Ledger.Now()
	if err := trialRefusal(j, f); err != nil {
		return err
	}
	if to != "" && to != j.OldVersion {
		return &Obstacle{NoPrevious,
			fmt.Sprintf("%s is on trial, and can only be rolled back to %s", j.NewVersion, j.OldVersion), []string{j.OldVersion}}
	}
	p.From, p.To = j.NewVersion, j.OldVersion
	if f.Recovery() == journal.StartRolledBack {
		p.file = j.NewFile
		if st, err := readInventory(ctx, s, f); err == nil {
			p.Others = st.versions()
		}
	} else if j.NewFile != (binfile.Stamp{}) {
		p.file = j.NewFile
	}
	return nil
}

// trialRefusal says why no program on trial can be put back; nil if one can.
func trialRefusal(j journal.Journal, f journal.Found) error {
	switch f.Recovery() {
	case journal.StartRollsBack, journal.StartRolledBack:
		return nil
	case journal.StartStuck:
		no := &Obstacle{Reason: NoPrevious, Why: fmt.Sprintf("%s is on trial, and %s", j.NewVersion, f.NoWay())}
		if f.NoWayBack {
			no.Reason = NoWayBack
		}
		return no
	}
	return errChanged
}

// errChanged is why a plan is not carried out.
var errChanged = errors.New("the binary was accepted or replaced a moment ago, and nothing was changed; run the command again")

// replaceOnTrial puts the files back while nobody else writes. A program before that waits
// is only told why: it does so itself.
func (p *Plan) replaceOnTrial(ctx context.Context, by string) error {
	s, f, err := inspect(p.Program)
	if err != nil {
		return err
	}
	defer s.Program.Close()
	j, why := s.Ledger.Now(), journal.CauseOperator.Failure("%s%s", journal.EndedBy, by)
	if err := trialRefusal(j, f); err != nil {
		return err
	}
	if p.Starter == Parent {
		return s.Ledger.Edit(func(j *journal.Journal) { j.Failure = cmp.Or(j.Failure, why) })
	}
	if f.Recovery() == journal.StartRolledBack {
		return nil // it hung after that
	}
	if err := s.PutFilesBack(ctx, why); err != nil {
		// What stands still goes on as if nothing had been asked.
		return errors.Join(err, j.Save(s.Program))
	}
	return nil
}
