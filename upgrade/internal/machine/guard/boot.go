package guard

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/steady"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// An Identity is upgrade.Identity.
type Identity struct{ Product, Version, Variant string }

// Started is what Boot found, and the guard of this process from then on.
// upgrade.Started has the fields that hosts read, and explains them.
type Started struct {
	Identity Identity
	Program  binfile.Program
	BootID   string
	At       time.Time
	Booted   bool // by Boot: Program is the executable of this process

	ProcessID string // outlasts an exec; "" for a simulated process

	UpgradedFrom            string
	PutBackFrom, PutBackWhy string
	Stuck                   string

	Ledger  *journal.Store
	Trial   *trial
	Process Process
	Files   FileLock // held while the files beside the program change
	Rights  *Rights  // nil if they are not known
	Gate    Gate
	Clock   *steady.Clock // for the safety times of this process

	Start   startup.Start // of the process
	waits   string        // what the program before said of itself, WaitsEnv
	counted bool          // Probe has counted this start

	duplicate    bool        // another process of this binary is the server, in its bake time
	ending       atomic.Bool // it was asked to end
	stopCatching func()      // ends heedStop; may be nil
	noWayBack    atomic.Bool // NoWayBack has succeeded

	joining   atomic.Bool   // it is in a fleet, and has not used the record yet
	unreached time.Duration // for which the earlier starts of this trial were isolated

	Lock   *sysinfo.ProgramLock // while this process lives; nil if it could not be had
	lockFD int                  // descriptor of the lock that Probe has taken, or -1
	Life   WatchdogConn

	Back Back // puts the program from before back; nil: this package does

	Exit   func(code int) // os.Exit, and
	Parent func() int     // os.Getppid, but for tests
	Dial   func(ctx context.Context, address string) bool
}

// A Gate tells the application whether it may use the data of its fleet.
type Gate struct {
	Closed atomic.Pointer[func() bool] // nil while no engine is in a fleet
	Used   atomic.Bool                 // the application asks, or a load balancer does
}

// Back puts the program from before in place of p, by the host's own Replacer; rollback
// says that p came by a rollback.
type Back func(ctx context.Context, p binfile.Program, rollback bool) error

// A Process is upgrade.Process.
type Process struct {
	Start func(path string) error
	Gone  <-chan struct{}
}

// Boot is upgrade.Boot, which says all that hosts can count on.
func Boot(id Identity, back Back) (*Started, error) {
	s := NewStarted(id)
	s.Back = back
	p, err := binfile.Find()
	if err == nil {
		s.Rights, s.Booted, s.ProcessID = RightsOf(p), true, processID()
		s.lockBinary(p)
		sysinfo.AwaitStart(p)
		untilBoot.end(p)
		err = s.BootAs(p)
		go s.watchDescriptors()
	}
	s.reportBoot()
	return s, err
}

// BootAt is upgrade.BootAt.
func BootAt(path string, id Identity, process Process) (*Started, error) {
	s := NewStarted(id)
	s.Process = process
	p, err := binfile.At(path)
	if err == nil {
		err = s.BootAs(p)
	}
	s.reportBoot()
	return s, err
}

// Complete returns s as one that Boot did not make: it begins with an empty journal.
func Complete(s *Started) *Started {
	s.Ledger, s.Trial, s.Files = journal.NewStore(s.Program), newTrial(), NewFileLock()
	s.Exit, s.Parent, s.Dial, s.Clock = os.Exit, os.Getppid, dial, steady.New(nil)
	return s
}

func NewStarted(id Identity) *Started {
	waits := startup.Getenv(WaitsEnv)
	startup.Unsetenv(WaitsEnv)
	s := &Started{
		Identity: id, BootID: NewID(8), At: time.Now(), Ledger: &journal.Store{}, Trial: newTrial(), Files: NewFileLock(),
		Start: startup.Get(), waits: waits, Exit: os.Exit, Parent: os.Getppid, Dial: dial, Clock: steady.New(nil),
	}
	s.lockFD, s.counted = countedByProbe()
	startup.Unsetenv(BegunEnv)
	s.Life.inherit()
	return s
}

// BootAs is the part of Boot that tests call with a program of their own.
func (s *Started) BootAs(p binfile.Program) error {
	s.Program = p
	j, err := s.Ledger.Open(p)
	if err != nil {
		return err
	}
	before := j
	if s.counted { // this very start is in the count
		before.Starts = max(0, j.Starts-1)
	}
	unfit := s.unfit(j)
	f, err := s.Look(before, unfit != "")
	if err != nil {
		return err
	}
	switch f.Recovery() {
	case journal.StartServes:
		_, err = s.startServing()
	case journal.StartOnTrial:
		s.UpgradedFrom, s.unreached = j.OldVersion, j.Unreached
		s.Program = p.WithDigest(j.New) // to read it takes the time of a core from the clients that have waited
		if err := s.count(); err != nil {
			return err
		}
		if j.Guard != nil {
			go s.watch(*j.Guard)
		}
	case journal.StartRollsBack:
		err := s.restoreAndRestart(failureOf(j, unfit))
		s.Stuck = err.Error()
		return err
	case journal.StartDuplicate:
		err := fmt.Errorf("upgrade: another process of %s %s is on trial; this additional process is not counted, and takes no part in upgrades: %w", p.Base(), s.Identity.Version, fs.ErrExist)
		s.Ledger.Refuse(err)
		return err
	case journal.StartStuck:
		s.Stuck = failureOf(j, unfit).Why + ", and " + f.NoWay()
		_ = durable.SyncDir(p.Dir()) // this start is not counted, which makes the program stay where it is
	case journal.StartRolledBack:
		s.countRelapse()
		// Written once Run is called: a start that dies before has told nobody.
		s.Ledger.Settle(s.Ledger.Now().Returned(s.keepsTarget(j)))
		s.PutBackFrom, s.PutBackWhy = j.NewVersion, j.Why
	}
	if t := j.Tell; t != nil && t.To == s.Identity.Version {
		s.PutBackFrom, s.PutBackWhy = t.From, t.Why
	}
	return err
}

// Told notes that the host has heard what Boot had to tell it.
func (s *Started) Told() error {
	if s.Ledger.Now().Tell == nil {
		return nil
	}
	return s.Ledger.Edit(func(j *journal.Journal) { j.Tell = nil })
}

// Look finds out what the table wants to know, and reads no file for nothing. unfit
// is of this process, if it is one of the new program.
func (s *Started) Look(j journal.Journal, unfit bool) (journal.Found, error) {
	f := journal.Found{Phase: j.Phase, Confirmed: j.Confirmed, NoWayBack: j.NoWayBack, Runs: swap.Foreign, Previous: swap.Missing}
	f.Spent = j.Guard != nil && j.Guard.Limit > 0 && (j.Starts >= j.Guard.Limit || j.Why != "")
	if j.Confirmed || j.Phase != journal.PhaseReplacing && j.Phase != journal.PhaseRunning && j.Phase != journal.PhaseReturning {
		return f, nil
	}
	ctx := context.Background()
	var err error
	if f.Runs, err = j.Programs().Origin(binfile.Info(s.Program), func() (archive.Digest, error) { return s.Program.Digest(ctx) }); err != nil {
		return f, err
	}
	f.Unfit, f.Beside = unfit && f.Runs == swap.NewBinary, f.Runs == swap.NewBinary && s.Lock.Besides()
	if !f.Spent && !f.Unfit && f.Phase != journal.PhaseReturning || f.Phase == journal.PhaseReturning && f.Runs != swap.NewBinary {
		return f, nil
	}
	f.Previous, err = swap.OriginOfPrevious((&swap.Executable{Program: s.Program}), ctx, j.Programs())
	return f, err
}

// failureOf says failureOf the new program is no good, as the end of a sentence that begins
// with its version.
func failureOf(j journal.Journal, unfit string) journal.Failure {
	switch {
	case j.Why != "":
		return j.Failure
	case unfit != "":
		return journal.CauseOther.Failure("%s", unfit)
	case j.Analysis.Prolonged:
		return journal.CauseStartLimit.Failure("exited %d times in its trial", j.Starts)
	}
	return journal.CauseStartLimit.Failure("exited %d times within %v of its start", j.Starts, j.Guard.Lasts)
}

// restoreAndRestart puts the previous program in place and starts it. If it returns, that
// failed, or the start did.
func (s *Started) restoreAndRestart(why journal.Failure) error {
	if s.hasStandby(s.Ledger.Now()) {
		return s.yieldToStandby(why)
	}
	s.Life.Say(WordReturns)
	err := s.Ledger.Seal(func(j *journal.Journal) { j.Phase, j.Failure = journal.PhaseReturning, why })
	if err == nil {
		j := s.Ledger.Now()
		s.Files.Hold(context.Background())
		if back := s.customRestore(); back != nil {
			err = back(context.Background(), s.Program, j.Back)
		} else {
			err = swap.RestoreSoon(j.Executable(s.Program), context.Background(), j.Programs(), j.Back)
		}
		s.Files.Release()
	}
	if s.lacksDescriptors(err) {
		return s.restartToRollBack(why)
	}
	if err != nil {
		s.Life.Over()
		return fmt.Errorf("upgrade: %s, and the rollback failed: %w", s.describeFailure(why), err)
	}
	return fmt.Errorf("upgrade: %s; the previous binary was restored, but could not be started: %w; start the server again", s.describeFailure(why), s.reexec(why))
}

// customRestore is how the host puts the program from before customRestore, nil if it has no way of its own.
func (s *Started) customRestore() Back {
	if h := s.Trial.server(); s.Back == nil && h != nil {
		return h.Back
	}
	return s.Back
}

// PutFilesBack puts the previous program in place, durably, for a process that is not
// the one on trial: nobody else may write the journal meanwhile. It is for who stands
// outside.
func (s *Started) PutFilesBack(ctx context.Context, why journal.Failure) error {
	err := s.Ledger.Seal(func(j *journal.Journal) {
		j.Phase, j.Failure = journal.PhaseReturning, cmp.Or(j.Failure, why)
		j.NoteReadable("") // only the command put-back gets here in spite of the hook
	})
	if err != nil {
		return err
	}
	j := s.Ledger.Now()
	if s.Back != nil {
		return s.Back(ctx, s.Program, j.Back)
	}
	e := j.Executable(s.Program)
	if j.Back {
		return swap.Exchange(e, ctx, j.Programs())
	}
	return e.Restore(ctx)
}

// describeFailure names this program, as what it was installed as, before what is wrong
// with it.
func (s *Started) describeFailure(why journal.Failure) string {
	return fmt.Sprintf("%s %s %s", s.Program.Base(), cmp.Or(s.Ledger.Now().NewVersion, s.Identity.Version), why.Why)
}

// StartOver starts what lies at the path in place of this process, with the sockets
// of the host as far as New was told of them. It returns only if that failed.
func (s *Started) StartOver() error {
	if s.Process.Start != nil {
		return s.Process.Start(s.Program.Path)
	}
	defer s.Life.Hand()()
	var err error
	if execFunc := s.Trial.execFunc(); execFunc != nil {
		err = execFunc(context.Background(), s.Program.Path)
	}
	return errors.Join(err, s.ExecAgain(startup.Environ())) // that one needs nothing of the host
}

// NoWayBack is that of upgrade.Started.
func (s *Started) NoWayBack(ctx context.Context) error {
	if ctx.Err() != nil {
		return fmt.Errorf("upgrade: disable rollback: %w", context.Cause(ctx))
	}
	j := s.Ledger.Now()
	if j.New == "" && j.Kept == nil {
		s.noWayBack.Store(true)
		return nil
	}
	d, err := s.Program.Digest(ctx)
	if err == nil && (d == j.New || j.Kept != nil && d == j.Kept.New) {
		err = s.Ledger.Edit(func(j *journal.Journal) {
			if d == j.New {
				j.NoWayBack, j.Unreadable = true, ""
			}
			if j.Kept != nil && d == j.Kept.New {
				shut := *j.Kept
				shut.Shut = true
				j.Kept = &shut
			}
		})
	}
	if err != nil {
		return fmt.Errorf("upgrade: disable rollback: %w", err)
	}
	s.noWayBack.Store(true)
	return nil
}

// SaidNoWayBack reports whether NoWayBack has succeeded in this process.
func (s *Started) SaidNoWayBack() bool { return s.noWayBack.Load() }

// Platform is what the running program was built for.
func (s *Started) Platform() archive.Platform { return PlatformOf(s.Identity) }

// PlatformOf is what a program of that identity was built for, if it is this one.
func PlatformOf(id Identity) archive.Platform {
	return archive.Platform{OS: Goos, Arch: Goarch, Variant: id.Variant}
}

// NewID returns n random bytes as hexadecimal digits.
func NewID(n int) string {
	b := make([]byte, n)
	rand.Read(b) // never fails
	return hex.EncodeToString(b)
}

// keepsTarget reports whether the program that a rollback had put in place, and that
// was put back since, is kept. If that cannot be found out there is no way back.
func (s *Started) keepsTarget(j journal.Journal) bool {
	if !j.Back {
		return false
	}
	s.Files.Hold(context.Background())
	defer s.Files.Release()
	kept, err := swap.KeepTarget(j.Executable(s.Program), context.Background(), j.Programs())
	return err == nil && kept
}

// lockBinary lets starts of the same program know from here on that this process
// lives: what it is tried out for is not theirs to judge.
func (s *Started) lockBinary(p binfile.Program) {
	if s.Lock = sysinfo.Adopt(p, s.lockFD); s.Lock == nil {
		s.Lock, _ = sysinfo.Hold(p) // Run says what is wrong
	}
}
