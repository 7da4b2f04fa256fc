package guard

import (
	"context"
	"errors"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// FailBake begins a rollback in the journal if the binary has crashed too often in its observation and can be rolled
// back. It returns the reason, or the zero Failure if the binary stays. The caller restores the files.
func (s *Started) FailBake(ctx context.Context) (why journal.Failure, err error) {
	return s.failBake(ctx, s.Journal.Now().Bake.CrashFailure())
}

// Abandon rolls back an accepted binary that hangs while it is still being monitored, by recording the failure and
// restarting the process. It calls neither Drain nor Stop: the next start finds the data as after a crash, and
// completes the rollback. It returns only if it failed.
func (s *Started) Abandon(ctx context.Context, why string) error {
	failure, err := s.failBake(ctx, journal.CauseOther.Failure("%s", why))
	if err != nil {
		return err
	}
	if failure.Why == "" {
		return errors.New("the previous binary may not be restored")
	}
	return s.StartOver()
}

// failBake begins a rollback of the accepted binary in the journal. It returns why if the rollback has begun, and the
// zero Failure otherwise.
func (s *Started) failBake(ctx context.Context, why journal.Failure) (journal.Failure, error) {
	state := s.Journal.Now()
	if why.Why == "" || !state.AcceptedReversal().Allows() {
		return journal.Failure{}, nil // the binary has not failed, or must not be rolled back
	}

	failed := state.Bake.Program // the digest of the accepted binary
	target := state.Target()
	if mismatch := s.checkDigests(ctx, failed, target.Old); mismatch != nil {
		// The accepted or the previous binary has changed on disk. Leave both in place, and bar further attempts.
		err := s.Journal.Edit(func(j *journal.Journal) { j.Bake.Barred = mismatch.Error() })
		return journal.Failure{}, err
	}

	err := s.beginRollback(func(j *journal.Journal) bool {
		*j = j.Revoked(*target, why)
		j.NewFile = binfile.StampOf(binfile.Info(s.Program))
		j.Bake.Fail(why.Why)
		j.BeginRestoredTrial(*target, s.Start.Args)
		return true
	})
	if err != nil {
		return journal.Failure{}, err
	}

	// The failed binary must not become a rollback target, so remove any copy of it under a versioned name.
	// A later run may have made such a copy.
	keep := func(v binfile.Version) bool { return !v.Is(failed) }
	_ = swap.DropVersions(state.Executable(s.Program), keep)
	return why, nil
}

// beginRollback writes a change that reports whether it has begun a rollback. If the control loop is running, the
// journal is sealed in the same step, so that the loop sees the rollback and cannot change it.
func (s *Started) beginRollback(change func(*journal.Journal) (begun bool)) error {
	if s.Trial.hasRun() {
		return s.Journal.EditAndSeal(change)
	}
	return s.Journal.Edit(func(j *journal.Journal) { change(j) })
}

// checkDigests returns an error unless the running and the previous binary have these digests. It keeps a rollback from
// acting on files that were changed manually.
func (s *Started) checkDigests(ctx context.Context, running, previous archive.Digest) error {
	digest, err := s.Program.Digest(ctx)
	if err != nil || digest != running {
		return errors.Join(errors.New("the binary was replaced manually"), err)
	}

	executable := &swap.Executable{Program: s.Program}
	digest, err = executable.Previous(ctx)
	if err != nil || digest != previous {
		return errors.New("the previous binary is missing or was changed")
	}
	return nil
}

// FailRestored begins the return to the accepted binary in the journal, because the restored one has failed its trial
// with why. The caller restores the files. After an error the restored binary stays, and its trial is over.
func (s *Started) FailRestored(ctx context.Context, why journal.Failure) error {
	bake := s.Journal.Now().Bake
	restored := bake.Return
	if mismatch := s.checkDigests(ctx, restored.Program, bake.Program); mismatch != nil {
		s.KeepRestored()
		return mismatch
	}

	// Reading the files takes time, in which the trial may have ended.
	stillOnTrial := false
	err := s.beginRollback(func(j *journal.Journal) bool {
		stillOnTrial = j.Bake.Return.OnTrial()
		if stillOnTrial {
			*j = j.Returning(restored.Program, restored.Version, why)
		}
		return stillOnTrial
	})
	if err != nil {
		s.KeepRestored()
		return err
	}
	if !stillOnTrial {
		return errors.New("its trial has ended meanwhile")
	}
	return nil
}

// UndoBakeFailure returns to the accepted binary at once, because the running, restored binary cannot read the data.
// Clients have been writing that data for a long time, so only an operator may replace it with a copy. UndoBakeFailure
// returns only on failure.
func (s *Started) UndoBakeFailure(cause error) error {
	ctx := context.Background()
	running, err := s.Program.Digest(ctx)
	if err != nil {
		return err
	}
	if err := s.checkDigests(ctx, running, s.Journal.Now().Bake.Program); err != nil {
		return err
	}

	why := journal.DataRefused(cause).Reword("cannot read the data: %v", cause)
	err = s.Journal.Edit(func(j *journal.Journal) { *j = j.Returning(running, s.Identity.Version, why) })
	if err != nil {
		return err
	}
	return s.restoreAndRestart(why)
}
