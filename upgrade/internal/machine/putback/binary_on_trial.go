package putback

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// For a binary on trial, put-back uses the same decision table as a starting process; see package journal.

// planTrial sets the versions to remove and to restore (p.From and p.To) for a binary on trial, or for a rollback that
// has already begun. If the operator has named a version in to, it must be the previous one.
func (p *Plan) planTrial(ctx context.Context, s *guard.Started, f journal.Found, to string) error {
	j := s.Journal.Now()
	if err := trialRefusal(j, f); err != nil {
		return err
	}
	if to != "" && to != j.OldVersion {
		why := fmt.Sprintf("%s is on trial, and can only be rolled back to %s", j.NewVersion, j.OldVersion)
		return &Obstacle{Reason: NoPrevious, Why: why, Kept: []string{j.OldVersion}}
	}

	p.From = j.NewVersion
	p.To = j.OldVersion

	// The server to stop is the process that runs from p.file. The caller has set p.file to the installed file.
	if f.Recovery() == journal.StartRolledBack {
		// The installed file is already the restored binary, so it cannot identify the server to stop.
		p.RolledBack = true
		p.file = j.NewFile // the file of the binary on trial, or zero if the journal has not recorded it
		if st, err := readInventory(ctx, s, f); err == nil {
			p.Others = st.versions()
		}
	} else if j.NewFile != (binfile.Stamp{}) {
		// The journal has recorded the file of the binary on trial, which takes precedence over the installed file.
		p.file = j.NewFile
	}
	return nil
}

// trialRefusal returns an error if the binary on trial cannot be rolled back.
func trialRefusal(j journal.Journal, f journal.Found) error {
	switch f.Recovery() {
	case journal.StartRollsBack, journal.StartRolledBack:
		return nil
	case journal.StartStuck:
		no := &Obstacle{Reason: NoPrevious, Why: fmt.Sprintf("%s is on trial, and %s", j.NewVersion, f.WhyNoRollback())}
		if f.Reversal().Reason == reversal.Migrated {
			no.Reason = NoWayBack
		}
		return no
	}
	return errChanged
}

// errChanged is returned if the binary's state has changed since the plan was made.
var errChanged = errors.New("the binary was accepted or replaced a moment ago, and nothing was changed; run the command again")

// replaceOnTrial restores the previous binary in place of one on trial, while the server is suspended. by names the
// operator.
func (p *Plan) replaceOnTrial(ctx context.Context, by string) error {
	started, found, err := inspect(p.Program)
	if err != nil {
		return err
	}
	defer started.Program.Close()

	originalJournal := started.Journal.Now()
	why := journal.CauseOperator.Failure("%s%s", journal.EndedBy, by)
	if err := trialRefusal(originalJournal, found); err != nil {
		return err
	}

	if p.Starter == Parent {
		// The old process of a hand-over is standing by, and does the rollback itself. It only needs the reason.
		return started.Journal.Edit(func(j *journal.Journal) { j.Failure = cmp.Or(j.Failure, why) })
	}
	if found.Recovery() == journal.StartRolledBack {
		return nil // the server hung after restoring the files
	}

	if err := started.RestoreFiles(ctx, why); err != nil {
		// Undo the changes to the journal, so that the suspended server can resume.
		return errors.Join(err, originalJournal.Save(started.Program))
	}
	return nil
}
