package guard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// Observed reports whether this process is the server, and its binary is in the observation that follows acceptance.
func (s *Started) Observed() bool {
	return !s.duplicate && s.Journal.Now().Bake.Watches(s.Identity.Version)
}

// IsServer reports whether this process is the server, rather than a duplicate started during the observation.
func (s *Started) IsServer() bool { return !s.duplicate }

// Ending reports whether this process was asked to shut down.
func (s *Started) Ending() bool { return s.ending.Load() }

// startServing handles the start of a binary that is not on trial. During the observation, it counts
// a crash of the preceding process, if there was one, and rolls back when the limit is reached. It reports whether the
// start was recorded in the journal.
func (s *Started) startServing() (bool, error) {
	if err := s.countApplyCrash(); err != nil {
		return false, err
	}

	state := s.Journal.Now()
	observed := state.Bake.Watches(s.Identity.Version) && state.Bakes()
	if !observed {
		return s.countRelapse(), nil
	}

	// Another process of the same binary is the server, unless it has started this one in a hand-over.
	s.duplicate = s.Lock.Besides() && !s.startedByHandOver()
	if s.duplicate {
		return false, nil
	}

	handleStops := s.interceptStop()
	err := s.countObservedStart(state.Bake)
	handleStops()
	if err != nil {
		return false, fmt.Errorf("upgrade: count this start: %w", err)
	}

	// FailBake returns a reason only if the binary has crashed too often, and a rollback has begun in the journal.
	why, err := s.FailBake(context.Background())
	if why.Why != "" {
		return true, s.restoreAndRestart(why)
	}
	return true, err
}

// startedByHandOver reports whether a hand-over has started this process, and its parent is still the same.
func (s *Started) startedByHandOver() bool {
	return strings.HasPrefix(s.waits, strconv.Itoa(s.Parent())+":")
}

// countObservedStart records that this process is now the observed server, and counts the exit of the preceding one if
// that was unannounced. It does nothing if Probe has done so already.
func (s *Started) countObservedStart(bake journal.Bake) error {
	if s.countedEarly {
		return nil
	}

	// An exec by the application itself is no crash, but leaves its watchdog behind.
	isExec := s.isExecOf(bake.Process)
	if isExec {
		stopWatchdog(cmp.Or(bake.WatchdogPID, bake.WitnessPID))
	}

	exit := s.lastExit(bake)
	return s.Journal.Note(func(j *journal.Journal) {
		if j.Bake.Running && !isExec { // Running is still set if the preceding process did not announce its exit
			j.Bake.CountExit(exit)
		}
		j.Bake.Killed = false
		j.Bake.Process = s.ProcessID

		// Set Running, so that an exit of this process counts as a crash. After a requested stop, a start may fail for
		// a changed setting instead. Unless every exit counts, Running is then set only once the process is healthy.
		if j.Bake.Recovering || j.Bake.CountsEveryExit() {
			j.Bake.Running = true
		}

		// Forget a recorded watchdog that does not monitor this process.
		if !s.Watchdog.Is(j.Bake.WatchdogPID) {
			j.Bake.WatchdogPID = 0
			j.Bake.WitnessPID = 0
		}
	})
}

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

// failBake begins a rollback of the accepted binary in the journal, and returns its reason, why. If why is zero or a
// rollback is impossible, it begins none and returns the zero Failure.
func (s *Started) failBake(ctx context.Context, why journal.Failure) (journal.Failure, error) {
	state := s.Journal.Now()
	if why.Why == "" || !state.AcceptedReversal().Allows() {
		return journal.Failure{}, nil
	}

	failed := state.Bake.Program // the digest of the accepted binary
	target := state.Target()
	if mismatch := s.checkDigests(ctx, failed, target.Old); mismatch != nil {
		// The accepted or the previous binary has changed on disk. Leave both in place, and bar further attempts.
		err := s.Journal.Edit(func(j *journal.Journal) { j.Bake.Barred = mismatch.Error() })
		return journal.Failure{}, err
	}

	err := s.Journal.Edit(func(j *journal.Journal) {
		*j = j.Revoked(*target, why)
		j.NewFile = binfile.StampOf(binfile.Info(s.Program))
		j.Bake.Fail(why.Why)
	})
	if err != nil {
		return journal.Failure{}, err
	}

	// If a later run has kept the failed binary under a versioned name, it must not become a rollback target.
	keep := func(v binfile.Version) bool { return !v.Is(failed) }
	_ = swap.DropVersions(state.Executable(s.Program), keep)
	return why, nil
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

// BackFromBake reports whether this binary was restored because its successor failed in the bake time.
func (s *Started) BackFromBake() bool {
	bake := s.Journal.Now().Bake
	return bake.Failed != "" && !bake.Over && bake.Version == s.PutBackFrom
}

// UndoBakeFailure reinstalls and starts the binary that failed its bake time, because the running, restored binary
// cannot read the data. Clients have been writing that data for a long time, so only an operator may replace it with a
// copy. UndoBakeFailure returns only on failure.
func (s *Started) UndoBakeFailure(cause error) error {
	ctx := context.Background()
	bake := s.Journal.Now().Bake
	running, err := s.Program.Digest(ctx)
	if err != nil {
		return err
	}
	if err := s.checkDigests(ctx, running, bake.Program); err != nil {
		return err
	}

	// The reinstallation works like a rollback. In a RollbackTarget, Old is the binary to install, and New the one to
	// remove.
	reinstall := journal.RollbackTarget{
		Old:        bake.Program, // install the binary that failed its bake time
		OldVersion: bake.Version,
		New:        running,
		NewVersion: s.Identity.Version,
	}

	// Afterwards, an operator can still roll back to the binary that runs now.
	laterRollback := journal.RollbackTarget{
		Run:        bake.Run,
		Old:        running,
		OldVersion: s.Identity.Version,
		New:        bake.Program,
		NewVersion: bake.Version,
	}

	why := journal.CauseOther.Failure("cannot read the data: %v", cause)
	err = s.Journal.Edit(func(j *journal.Journal) {
		*j = j.Revoked(reinstall, why)
		j.Kept = &laterRollback
		j.Excused = true // do not blame this binary
		j.Tell = nil     // do not report a rollback to the application
		j.Bake.Failed = ""
		j.Bake.Running = false
		j.Bake.Barred = s.Identity.Version + " " + why.Why
	})
	if err != nil {
		return err
	}
	return s.restoreAndRestart(why)
}

// ExpectExit records that this process is exiting on request, if its crashes are being counted after an upgrade or
// rollback. If that write fails, the exit counts as a crash.
func (s *Started) ExpectExit() {
	setback := s.Journal.Now().Setback
	if s.Observed() {
		_ = s.Journal.Edit(func(j *journal.Journal) {
			j.Bake.Running = false
			j.Bake.Recovering = false
		})
		return
	}

	// After a rollback for crashes, those of the restored binary are counted too.
	if setback.Monitors(s.Identity.Version, journal.Crashes) && setback.Process == s.ProcessID {
		_ = s.Journal.Edit(func(j *journal.Journal) { j.Setback.Running = false })
	}
}

// ExcuseNextStart keeps failures of the following processes from counting in a bake time: see journal.Bake.Restarted.
// It does not if crashes have already raised the alarm. Call undo if this process keeps serving.
func (s *Started) ExcuseNextStart() (undo func()) {
	bake := s.Journal.Now().Bake
	failuresCount := s.Observed() && bake.CountsEveryExit()
	if !failuresCount || bake.Crashing {
		return func() {}
	}

	// If a write fails, the failures count, which is the safe side.
	_ = s.Journal.Edit(func(j *journal.Journal) { j.Bake.Restarted = s.BootID })
	return func() {
		_ = s.Journal.Note(func(j *journal.Journal) { j.Bake.Restarted = "" })
	}
}

// RunEnds is called when the application has ended Run. If the application does not report stop requests, RunEnds
// assumes such a request, so that the exit does not count in a watch, whatever its status.
func (s *Started) RunEnds() {
	if s.reportsStops.Load() {
		return
	}

	inWatch := s.Observed() && s.Journal.Now().Bake.IsWatch()
	simulated := s.Process.Start != nil
	if inWatch && !simulated {
		s.AskedToEnd()
	}
}
