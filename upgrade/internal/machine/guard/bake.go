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
	j := s.Journal.Now()
	if !j.Bake.Watches(s.Identity.Version) || !j.Bakes() {
		return s.countRelapse(), nil
	}
	// Another server process may run the same binary, unless it has started this one in a hand-over.
	s.duplicate = s.Lock.Besides() && !strings.HasPrefix(s.waits, strconv.Itoa(s.Parent())+":")
	if s.duplicate {
		return false, nil
	}
	counted := s.interceptStop()
	err := error(nil)
	// An exec by the application itself is no crash, but leaves its watchdog behind.
	exec := s.continues(j.Bake.Process)
	if !s.counted {
		if exec {
			stopWatchdog(cmp.Or(j.Bake.WatchdogPID, j.Bake.WitnessPID))
		}
		exit := s.lastExit(j.Bake)
		err = s.Journal.Note(func(j *journal.Journal) {
			if j.Bake.Running && !exec {
				j.Bake.CountExit(exit)
			}
			j.Bake.Killed = false
			// After a requested stop, a start may fail for a changed setting. A watch resumes once it is healthy.
			j.Bake.Running = j.Bake.Running || j.Bake.Recovering || j.Bake.CountsEveryExit()
			j.Bake.Process = s.ProcessID
			if !s.Watchdog.Is(j.Bake.WatchdogPID) {
				j.Bake.WatchdogPID = 0
				j.Bake.WitnessPID = 0
			}
		})
	}
	counted()
	if err != nil {
		return false, fmt.Errorf("upgrade: count this start: %w", err)
	}
	why, err := s.FailBake(context.Background())
	if why.Why != "" {
		err = s.restoreAndRestart(why)
	}
	return true, err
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
	if why, err := s.failBake(ctx, journal.CauseOther.Failure("%s", why)); why.Why == "" {
		return cmp.Or(err, errors.New("the previous binary may not be restored"))
	}
	return s.StartOver()
}

// failBake begins a rollback of the accepted binary in the journal, and returns why. It returns the zero Failure if why
// is zero or a rollback is impossible.
func (s *Started) failBake(ctx context.Context, why journal.Failure) (journal.Failure, error) {
	j := s.Journal.Now()
	b, target := j.Bake, j.Target()
	if why.Why == "" || !j.AcceptedReversal().Allows() {
		return journal.Failure{}, nil
	}
	if err := s.checkDigests(ctx, b.Program, target.Old); err != nil {
		return journal.Failure{}, s.Journal.Edit(func(j *journal.Journal) { j.Bake.Barred = err.Error() })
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
	_ = swap.DropVersions(j.Executable(s.Program), func(v binfile.Version) bool { return !v.Is(b.Program) })
	return why, nil
}

// checkDigests returns an error unless the running and the previous binary have these digests. It keeps a rollback from
// acting on files that were changed manually.
func (s *Started) checkDigests(ctx context.Context, running, previous archive.Digest) error {
	if d, err := s.Program.Digest(ctx); err != nil || d != running {
		return errors.Join(errors.New("the binary was replaced manually"), err)
	}
	if d, err := (&swap.Executable{Program: s.Program}).Previous(ctx); err != nil || d != previous {
		return errors.New("the previous binary is missing or was changed")
	}
	return nil
}

// BackFromBake reports whether this binary was restored because its successor failed in the bake time.
func (s *Started) BackFromBake() bool {
	b := s.Journal.Now().Bake
	return b.Failed != "" && !b.Over && b.Version == s.PutBackFrom
}

// UndoBakeFailure reinstalls and starts the binary that failed its bake time, because this one cannot read its data.
// Clients have been writing that data for a long time, so only an operator may replace it with a copy. UndoBakeFailure
// returns only on failure.
func (s *Started) UndoBakeFailure(cause error) error {
	ctx := context.Background()
	b := s.Journal.Now().Bake
	own, err := s.Program.Digest(ctx)
	if err == nil {
		err = s.checkDigests(ctx, own, b.Program)
	}
	if err != nil {
		return err
	}
	why := journal.CauseOther.Failure("cannot read the data: %v", cause)
	err = s.Journal.Edit(func(j *journal.Journal) {
		*j = j.Revoked(journal.RollbackTarget{Old: b.Program, OldVersion: b.Version, New: own, NewVersion: s.Identity.Version}, why)
		j.Kept = &journal.RollbackTarget{Run: b.Run, Old: own, OldVersion: s.Identity.Version, New: b.Program, NewVersion: b.Version}
		j.Excused, j.Tell = true, nil // do not blame this binary, or report a rollback to the application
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
	b := s.Journal.Now().Setback
	if s.Observed() {
		_ = s.Journal.Edit(func(j *journal.Journal) { j.Bake.Running, j.Bake.Recovering = false, false })
	} else if b.Monitors(s.Identity.Version, journal.Crashes) && b.Process == s.ProcessID {
		_ = s.Journal.Edit(func(j *journal.Journal) { j.Setback.Running = false })
	}
}

// ExcuseNextStart keeps failures of the following processes from counting in a bake time: see journal.Bake.Restarted.
// It does not if crashes have already raised the alarm. Call undo if this process keeps serving.
func (s *Started) ExcuseNextStart() (undo func()) {
	if b := s.Journal.Now().Bake; !s.Observed() || !b.CountsEveryExit() || b.Crashing {
		return func() {}
	}
	// If a write fails, the failures count, which is the safe side.
	_ = s.Journal.Edit(func(j *journal.Journal) { j.Bake.Restarted = s.BootID })
	return func() { _ = s.Journal.Note(func(j *journal.Journal) { j.Bake.Restarted = "" }) }
}

// RunEnds is called when the application has ended Run. If the application does not report stop requests, RunEnds
// assumes such a request, so that the exit does not count in a watch, whatever its status.
func (s *Started) RunEnds() {
	if !s.reportsStops.Load() && s.Observed() && s.Journal.Now().Bake.IsWatch() && s.Process.Start == nil {
		s.AskedToEnd()
	}
}
