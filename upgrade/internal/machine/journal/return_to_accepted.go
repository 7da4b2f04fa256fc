package journal

import (
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// A Return says whether this machine may return, or has returned, to an accepted binary after its automatic rollback.
// The restored binary is on trial until it has stayed ready. If it fails, the machine returns, once.
//
// A rollback run has that trial in its turn. A local rollback has it here instead, because a turn would make the failed
// release a rollback target of the cluster, and would report an upgrade to the application.
type Return struct {
	// Obstacle is why the machine must not return. The accepted binary notes it, since the restored one may fail before
	// it reads its keys or the feed.
	Obstacle reversal.Obstacle `json:"obstacle,omitempty"`

	Version string         `json:"version,omitempty"` // the restored version, during its trial and after a return
	Program archive.Digest `json:"program,omitempty"` // the restored binary, only during its trial
	Starts  int            `json:"starts,omitempty"`  // starts in that trial, except those that were stopped on request
}

// OnTrial reports whether a restored binary has yet to show that it can start.
func (r Return) OnTrial() bool { return r.Program != "" }

// Done reports whether the machine has returned to the accepted binary. Bake.Barred has the reason.
func (r Return) Done() bool { return r.Version != "" && !r.OnTrial() }

// BeginRestoredTrial puts the binary that the local rollback to target restores on trial, unless the machine must not
// return from it. args is the server's command line.
func (j *Journal) BeginRestoredTrial(target RollbackTarget, args []string) {
	if j.Bake.Restored {
		return // this rollback is itself a return
	}
	if !j.ReturnReversal().Allows() {
		return
	}

	j.Bake.Return = Return{Version: target.OldVersion, Program: target.Old}
	j.Bake.Process = "" // the exec that completes the rollback is the first start

	// A flag that was added since the acceptance may be just what the restored binary refuses.
	j.Bake.ArgsSum = SumArgs(args)
}

// EndRestoredTrial keeps the restored binary for good, if it is on trial.
func (j *Journal) EndRestoredTrial() {
	if j.Bake.Return.OnTrial() {
		j.Bake.Return = Return{}
		j.Bake.WatchdogPID = 0 // that watchdog is about to exit
	}
}

// RestoredTrialOf reports whether a restored binary is on trial, and args are the command line of its server.
func (j Journal) RestoredTrialOf(args []string) bool {
	server := Guard{ArgsSum: j.Bake.ArgsSum}
	return j.Bake.Return.OnTrial() && server.OfServer(args)
}

// RestoredLimits returns the limits for the trial of a restored binary. They are those of the last turn, which that
// binary has usually derived from its own startup time.
func (j Journal) RestoredLimits() Guard {
	guard := *j.latestGuard()
	guard.Limit = j.Bake.Limit
	if guard.Confirm == 0 { // the last turn had no automatic rollback
		guard.MinHealthy = limits.DefaultMinHealthy
		guard.Confirm = limits.MinConfirm + limits.DefaultMinHealthy
		guard.Longest = limits.DefaultMemberTimeout
	}
	return guard
}

// Returning returns the journal for a return to the accepted binary, because the restored one has failed with why.
func (j Journal) Returning(restored archive.Digest, version string, why Failure) Journal {
	// A rollback in this direction stays possible for an operator.
	rollback := RollbackTarget{
		Run:        j.Bake.Run,
		Old:        restored,
		OldVersion: version,
		New:        j.Bake.Program,
		NewVersion: j.Bake.Version,
	}

	// The return works like a rollback in the opposite direction.
	next := j.Revoked(*oppositeRollback(rollback), why)
	next.Kept = &rollback
	next.Setback = Setback{} // the release is not rolled back after all

	// The cause is probably local. A blamed binary would keep all other members from rolling back.
	next.Excused = true

	next.Bake.noteReturn(version, why)
	return next
}

// failedInAutomaticRun reports whether the failed binary j.New is the target of an automatic rollback run, which was to
// replace the observed binary.
func (j Journal) failedInAutomaticRun() bool {
	leftObserved := j.IsRollback() && j.Bake.Program == j.Old && j.Bake.Observation().Observed
	// A run that undoes another rollback has the same obstacle, but leaves a restored binary.
	automatic := j.Rollback.From == j.Old && j.Rollback.NoReturn == reversal.Disabled && !j.Bake.Restored
	return leftObserved && automatic && !j.Excused && !j.Bake.Return.Done()
}

// noteReturn records that the observed binary runs again, because the restored version has failed with why.
func (b *Bake) noteReturn(version string, why Failure) {
	b.Return = Return{Version: version}
	b.Barred = version + " " + why.Why // another automatic rollback would fail in the same way

	// The observation goes on, and its next start counts no crash.
	b.Failed = ""
	b.Alarm = ""
	b.Over = false
	b.Running = false

	// It becomes a bake time, so that the alarm lasts, and a watchdog keeps restarting the server.
	b.Time = max(b.Time, limits.ObservationTime)
	b.Left = max(b.Left, limits.ObservationTime)
	b.Lapses = time.Now().Add(b.Left + limits.MaxDowntime).UTC()
}
