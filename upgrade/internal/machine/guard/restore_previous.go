package guard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// RestoreFunc restores the previous binary in place of p, using the application's custom Replacer. rollback is true if
// p was itself installed by a rollback.
type RestoreFunc func(ctx context.Context, p binfile.Program, rollback bool) error

// errNotRestored marks a rollback that has failed before the previous binary was back in place.
var errNotRestored = errors.New("the rollback failed")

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

// rollBack restores and starts the previous binary, restarting this binary first if it is out of file descriptors. It
// returns only on failure.
func (s *Started) rollBack(why journal.Failure) error {
	if !s.hasStandby(s.Journal.Now()) && s.OutOfDescriptors() {
		return s.restartToRollBack(why)
	}
	return s.restoreAndRestart(why)
}

// restoreAndRestart restores the previous binary and execs it. If the old process of a hand-over is standing by, it
// exits instead. It returns only on failure.
func (s *Started) restoreAndRestart(why journal.Failure) error {
	if s.hasStandby(s.Journal.Now()) {
		return s.yieldToStandby(why)
	}

	s.Watchdog.Say(MsgRollingBack)
	err := s.sealAndRestore(why)
	if s.lacksDescriptors(err) {
		return s.restartToRollBack(why)
	}
	if err != nil {
		s.Watchdog.Over()
		return fmt.Errorf("upgrade: %s, and %w: %w", s.describeFailure(why), errNotRestored, err)
	}

	failure := s.describeFailure(why)
	err = s.reexec(why) // returns only on failure
	return fmt.Errorf("upgrade: %s; the previous binary was restored, but could not be started: %w; "+
		"start the server again", failure, err)
}

// sealAndRestore records the rollback in the journal, and then moves the previous binary back into place. If this
// process dies in between, the next start completes the rollback.
func (s *Started) sealAndRestore(why journal.Failure) error {
	err := s.Journal.Seal(func(j *journal.Journal) { j.BeginReturn(why) })
	sealedEarlier := errors.Is(err, journal.ErrRollingBack) // this is another attempt
	if err != nil && !sealedEarlier {
		return err
	}
	state := s.Journal.Now()

	ctx := context.Background()
	s.Files.Hold(ctx)
	defer s.Files.Release()

	if restore := s.customRestore(); restore != nil {
		return restore(ctx, s.Program, state.Back)
	}
	return swap.RestoreSoon(state.Executable(s.Program), ctx, state.Binaries(), state.Back)
}

// customRestore returns the function that restores the previous binary through the application's own Replacer, or nil
// if there is none.
func (s *Started) customRestore() RestoreFunc {
	if s.Back != nil {
		return s.Back
	}
	if server := s.Trial.server(); server != nil {
		return server.Back
	}
	return nil
}

// RestoreFiles durably restores the previous binary without starting it. It is for the watchdog and put-back, which act
// from outside the server. No other process may write the journal meanwhile.
func (s *Started) RestoreFiles(ctx context.Context, why journal.Failure) error {
	err := s.Journal.Seal(func(j *journal.Journal) {
		j.BeginReturn(cmp.Or(j.Failure, why)) // a failure that is already recorded takes precedence
		j.NoteReadable("")                    // only put-back gets here despite an error of the Readable hook
	})
	if err != nil {
		return err
	}

	state := s.Journal.Now()
	if s.Back != nil { // the application has its own Replacer
		return s.Back(ctx, s.Program, state.Back)
	}

	executable := state.Executable(s.Program)
	if state.Back { // a rollback has installed the failed binary, which is kept for another attempt
		return swap.Exchange(executable, ctx, state.Binaries())
	}
	return executable.Restore(ctx)
}

// describeFailure returns a message with the binary's name, the version that it was installed as, and why it failed.
func (s *Started) describeFailure(why journal.Failure) string {
	version := cmp.Or(s.Journal.Now().NewVersion, s.Identity.Version)
	return fmt.Sprintf("%s %s %s", s.Program.Base(), version, why.Why)
}

// StartOver replaces this process with the installed binary, passing on the sockets that the application has
// registered. It returns only on failure.
func (s *Started) StartOver() error {
	if s.Process.Start != nil { // the process is simulated
		return s.Process.Start(s.Program.Path)
	}

	undo := s.Watchdog.Hand()
	defer undo()

	var appErr error
	if execFunc := s.Trial.execFunc(); execFunc != nil {
		appErr = execFunc(context.Background(), s.Program.Path)
	}

	// The application has no exec function, or it has failed. The fallback does not depend on the application.
	fallbackErr := s.ExecAgain(startup.Environ())
	return errors.Join(appErr, fallbackErr)
}

// CheckRestorable returns an error if the previous binary must not be restored now. It inspects the files again,
// because since Boot another binary may have been installed manually, or the previous one damaged. In both cases the
// installed file stays.
func (s *Started) CheckRestorable(ctx context.Context) error {
	binaries := s.Journal.Now().Binaries()

	installed, err := binfile.At(s.Program.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		// There is nothing to overwrite.
	case err != nil:
		return err
	default:
		defer installed.Close()
		if err := s.checkNotReplaced(ctx, installed, binaries); err != nil {
			return err
		}
	}

	previous, err := swap.OriginOfPrevious(&swap.Executable{Program: s.Program}, ctx, binaries)
	if err != nil {
		return err
	}
	if previous != swap.OldBinary {
		found := journal.Found{Previous: previous}
		return errors.New(found.WhyNoRollback())
	}
	return nil
}

// checkNotReplaced returns an error unless the installed file is one of the two binaries of the upgrade. A rollback
// must not overwrite any other.
func (s *Started) checkNotReplaced(ctx context.Context, installed binfile.Program, binaries swap.Pair) error {
	origin, err := originOf(ctx, installed, binaries)
	if err != nil {
		return err
	}
	if origin == swap.Foreign {
		return fmt.Errorf("%s was replaced externally, and is left in place: %w", s.Program.Path, swap.ErrChanged)
	}
	return nil
}

// checkRollback returns an error if the previous binary cannot be restored. Unlike CheckRestorable, it ignores a lack
// of file descriptors, which rollBack handles.
func (s *Started) checkRollback() error {
	err := s.CheckRestorable(context.Background())
	if s.lacksDescriptors(err) {
		return nil
	}
	return err
}
