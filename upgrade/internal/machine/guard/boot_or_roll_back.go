package guard

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/deferred"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/steady"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/barrier"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// Identity mirrors upgrade.Identity.
type Identity struct{ Product, Version, Variant string }

// Started holds the results of Boot and the state that guards this process from then on. upgrade.Started documents the
// fields that applications can read.
type Started struct {
	Identity Identity
	Program  binfile.Program
	BootID   string
	At       time.Time
	Booted   bool // set by Boot: Program is the executable of this process

	ProcessID   string // outlasts an exec; "" for a simulated process
	MachineBoot string // changes when the machine boots; "" if unknown

	UpgradedFrom            string
	PutBackFrom, PutBackWhy string
	Stuck                   string

	Journal    *journal.Store
	Trial      *trial
	Process    Process
	Files      FileLock    // held while the files next to the binary change
	Privileges *Privileges // capabilities at Boot; nil if unknown
	Gate       Gate
	Clock      *steady.Clock // for the safety times of this process

	Certificates certfile.Group // of the ports that this process serves

	Start        startup.Start // how the process was started
	waits        string        // value of WaitsEnv, set by the old process of a hand-over
	countedEarly bool          // Probe has counted this start

	duplicate    bool        // another process of this binary is the observed or restored server
	uncounted    atomic.Bool // see uncountRestoredStart
	ending       atomic.Bool // the process was asked to shut down
	reportsStops atomic.Bool // the application has called AskedToEndBy
	marksStops   bool        // stop signals mark the trace file
	stopCatching func()      // ends interceptStop; may be nil
	noWayBack    atomic.Bool // NoWayBack has succeeded

	barrier atomic.Pointer[barrier.Barrier]

	Deferred atomic.Pointer[deferred.Calls] // those of main; nil if the application has a Stop hook

	joining   atomic.Bool   // the process is in a fleet and has not used the record yet
	unreached time.Duration // how long earlier starts of this trial were isolated

	Lock     *sysinfo.ProgramLock // held for the life of the process; nil if locking failed
	Watchdog WatchdogConn
	applying atomic.Pointer[os.File] // see NoteApply; nil unless journal.Escape is armed

	Back RestoreFunc // restores the previous binary; nil selects the built-in Replacer

	Exit   func(code int) // os.Exit, except in tests
	Parent func() int     // os.Getppid, except in tests
	Dial   func(ctx context.Context, address string) bool
}

// A Gate tells the application whether it may use the data of its fleet.
type Gate struct {
	Closed atomic.Pointer[func() bool] // nil while no engine is in a fleet
	Used   atomic.Bool                 // the application or a load balancer consults the gate
}

// A Process tells [BootAt] how a simulated server is restarted and when it has died. The zero value stands for the
// operating system's process.
type Process struct {
	// Start replaces the process with the binary at path. It returns only if that fails, or if there is no process to
	// stop yet.
	Start func(path string) error

	// Gone is closed when the process has died, after which nothing acts on its behalf.
	Gone <-chan struct{}
}

// Boot finds and locks the running binary, reads its journal, and continues any trial or rollback. It implements
// upgrade.Boot, which documents the contract.
func Boot(id Identity, back RestoreFunc) (*Started, error) {
	s := NewStarted(id)
	s.Back = back
	passed := barrier.Take()
	s.barrier.Store(&passed)

	program, err := binfile.Find()
	if err != nil {
		s.reportBoot()
		return s, err
	}

	s.Privileges = PrivilegesOf(program)
	s.Booted = true
	s.ProcessID = processID()
	s.MachineBoot = machineBoot()
	s.Trial.booted = s.At
	replica.OnEveryApply(s.NoteApply)

	s.lockBinary(program)
	sysinfo.AwaitStart(program)
	untilBoot.end(program)

	// An error skips none of the remaining steps.
	err = s.BootAs(program)
	s.settleMarks()
	go s.watchDescriptors()
	s.reportBoot()
	return s, err
}

// BootAt is like Boot for a simulated process whose binary is at path.
func BootAt(path string, id Identity, process Process) (*Started, error) {
	s := NewStarted(id)
	s.Process = process

	program, err := binfile.At(path)
	if err == nil {
		err = s.BootAs(program)
	}
	s.reportBoot()
	return s, err
}

// Complete initializes the internal fields of s with their defaults, including an empty journal and trial state, and
// returns s.
func Complete(s *Started) *Started {
	s.Journal = journal.NewStore(s.Program)
	s.Trial = newTrial()
	s.Files = NewFileLock()
	s.Exit = os.Exit
	s.Parent = os.Getppid
	s.Dial = dial
	s.Clock = steady.New(nil)
	return s
}

// NewStarted returns the startup state of this process, before its binary is located or its journal read. It consumes
// the environment variables set by Probe and by the preceding process.
func NewStarted(id Identity) *Started {
	waits := startup.Getenv(WaitsEnv)
	startup.Unsetenv(WaitsEnv)

	s := Complete(&Started{
		Identity: id,
		BootID:   NewID(8),
		At:       time.Now(),
		Start:    startup.Get(),
		waits:    waits,
	})

	s.countedEarly = countedByProbe()
	startup.Unsetenv(BegunEnv)

	s.Watchdog.inherit()
	return s
}

// BootAs reads the journal of the binary p and takes the action that it calls for: serving, counting a trial's start,
// or rolling back. Tests call it directly with their own binary.
func (s *Started) BootAs(p binfile.Program) error {
	s.Program = p
	state, err := s.Journal.Open(p)
	if err != nil {
		return err
	}

	beforeStart := s.withoutThisStart(state)
	whyUnfit := s.selfCheck(state)
	found, err := s.Look(beforeStart, whyUnfit != "")
	if err != nil {
		return err
	}

	var serveErr error
	switch found.Recovery() {
	case journal.StartServes:
		_, serveErr = s.startServing()
		s.WatchApply(s.Journal.Now().Escape.Armed)

	case journal.StartOnTrial:
		if err := s.startTrial(state); err != nil {
			return err
		}

	case journal.StartRollsBack:
		if installedByOlderLibrary(&state) {
			s.Excuse()
		}
		err := s.restoreAndRestart(s.failureOf(state, whyUnfit)) // returns only on failure
		s.Stuck = err.Error()
		return err

	case journal.StartDuplicate:
		err := fmt.Errorf("upgrade: another process of %s %s is on trial; "+
			"this additional process is not counted, and takes no part in upgrades: %w",
			p.Base(), s.Identity.Version, fs.ErrExist)
		s.Journal.Refuse(err)
		return err

	case journal.StartStuck:
		s.Stuck = s.failureOf(state, whyUnfit).Why + ", and " + found.WhyNoRollback()
		_ = durable.SyncDir(p.Dir()) // normally, counting the start makes the binary's rename durable

	case journal.StartRolledBack:
		serveErr = s.startRolledBack(state)
	}

	if s.RestoredOnTrial() {
		go s.watchRestored()
	}

	// Every start reports a rollback to the application, until one start reaches Run.
	if notice := state.Tell; notice != nil && notice.To == s.Identity.Version {
		s.PutBackFrom = notice.From
		s.PutBackWhy = notice.Why
	}
	return serveErr
}

// withoutThisStart returns state as it was before Probe counted this start, since only earlier starts can have failed.
func (s *Started) withoutThisStart(state journal.Journal) journal.Journal {
	if s.countedEarly {
		state.Starts = max(0, state.Starts-1)
	}
	return state
}

// startTrial counts this start of the new binary, and starts the timers of its trial.
func (s *Started) startTrial(state journal.Journal) error {
	s.UpgradedFrom = state.OldVersion
	s.unreached = state.Unreached
	s.Program = s.Program.WithDigest(state.New) // hashing would take CPU time from clients that have been waiting

	if err := s.countTrialStart(); err != nil {
		return err
	}
	if state.Guard != nil { // nil without automatic rollback
		go s.watch(*state.Guard)
	}
	return nil
}

// startRolledBack completes the rollback in state, which has restored this binary.
func (s *Started) startRolledBack(state journal.Journal) error {
	if _, err := s.startRestored(); err != nil {
		return err
	}

	// This is saved only when Run is called, so that the next start reports the rollback if this one dies first.
	settled := s.Journal.Now().RolledBack(s.keepsTarget(state))
	s.Journal.Settle(settled)

	s.PutBackFrom = state.NewVersion
	s.PutBackWhy = state.Why
	return nil
}

// MarkNotified records that the application has been notified of a rollback, so that later starts do not report it
// again.
func (s *Started) MarkNotified() error {
	if s.Journal.Now().Tell == nil {
		return nil
	}
	return s.Journal.Edit(func(j *journal.Journal) { j.Tell = nil })
}

// Look gathers the facts from which [journal.Found.Recovery] decides the action at startup, reading files only when
// necessary. unfit is true if this process has failed its self-check, and applies only if it runs the new binary.
func (s *Started) Look(j journal.Journal, unfit bool) (journal.Found, error) {
	found := journal.Found{
		Phase:     j.Phase,
		Confirmed: j.Confirmed,
		NoWayBack: j.NoWayBack,
		Runs:      swap.Foreign,
		Previous:  swap.Missing,
	}
	if j.Guard != nil && j.Guard.Limit > 0 {
		failureRecorded := j.Why != ""
		found.Spent = j.Starts >= j.Guard.Limit || failureRecorded
	}

	if !inTrialOrRollback(&j) {
		return found, nil // the files do not matter
	}

	ctx := context.Background()
	var err error
	found.Runs, err = originOf(ctx, s.Program, j.Binaries())
	if err != nil {
		return found, err
	}
	if found.Runs == swap.NewBinary {
		found.Unfit = unfit
		found.Beside = s.Lock.Besides() // another server process has locked the same file
	}

	if mayNeedPrevious(found) {
		found.Previous, err = swap.OriginOfPrevious(&swap.Executable{Program: s.Program}, ctx, j.Binaries())
	}
	return found, err
}

// inTrialOrRollback reports whether j shows a new binary that is unconfirmed, and is installed or being rolled back.
func inTrialOrRollback(j *journal.Journal) bool {
	switch j.Phase {
	case journal.PhaseReplacing, journal.PhaseRunning, journal.PhaseReturning:
		return !j.Confirmed
	}
	return false
}

// mayNeedPrevious reports whether a start with the facts found may have to restore the previous binary.
func mayNeedPrevious(found journal.Found) bool {
	if found.Phase == journal.PhaseReturning {
		return found.Runs == swap.NewBinary // the rollback has begun, but has not replaced the binary
	}
	return found.Spent || found.Unfit // the trial has failed
}

// originOf returns which of the binaries p is. It reads the file only if its metadata do not show that.
func originOf(ctx context.Context, p binfile.Program, binaries swap.Pair) (swap.Origin, error) {
	digest := func() (archive.Digest, error) { return p.Digest(ctx) }
	return binaries.Origin(binfile.Info(p), digest)
}

// failureOf returns the reason for rolling back the new binary: the failure recorded in j, the failed self-check unfit,
// or else too many early exits.
func (s *Started) failureOf(j journal.Journal, unfit string) journal.Failure {
	switch {
	case j.Why != "":
		return j.Failure
	case unfit != "":
		return journal.CauseOther.Failure("%s", unfit)
	}

	why := journal.CauseStartLimit.Failure("exited %d times within %v of its start", j.Starts, j.Guard.Lasts)
	if j.Analysis.Prolonged {
		why = why.Reword("exited %d times in its trial", j.Starts)
	}
	if crashlog.PeekExit(s.Program) == crashlog.ExitRequested {
		return why.InDoubt("the last exit followed a stop signal")
	}
	return why
}

// Platform returns the platform that the running binary was built for.
func (s *Started) Platform() archive.Platform { return PlatformOf(s.Identity) }

// PlatformOf returns the operating system and architecture of this build, with the variant from id.
func PlatformOf(id Identity) archive.Platform {
	return archive.Platform{OS: Goos, Arch: Goarch, Variant: id.Variant}
}

// NewID returns n random bytes as hexadecimal digits.
func NewID(n int) string {
	b := make([]byte, n)
	rand.Read(b) // never fails
	return hex.EncodeToString(b)
}

// keepsTarget finishes undoing a failed rollback, and reports whether that rollback's target is still kept on disk for
// another attempt. It returns false on error, or if j describes an upgrade.
func (s *Started) keepsTarget(j journal.Journal) bool {
	if !j.Back {
		return false
	}

	ctx := context.Background()
	s.Files.Hold(ctx)
	defer s.Files.Release()

	kept, err := swap.KeepTarget(j.Executable(s.Program), ctx, j.Binaries())
	return err == nil && kept
}

// lockBinary locks the binary p, or adopts the lock taken by Probe. Other starts of the same binary then detect this
// process and stay out of its trial.
func (s *Started) lockBinary(p binfile.Program) {
	s.Lock = probeLock.Swap(nil)
	if s.Lock == nil {
		s.Lock, _ = sysinfo.Hold(p) // Run reports a failure
	}
}
