package guard

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// A process without a free file descriptor cannot roll back, and a leak would take any that were held in reserve. But
// an exec needs none, and closes the leaked ones. So the failed binary starts itself again, and rolls back in Probe.

// failedEnv passes the reason to the restarted process: "<pid>:<journal.Failure as JSON>". Only the same binary reads
// it.
const failedEnv = "LEADERLAST_FAILED"

const whyExhausted = "has had no free file descriptor"

// OutOfDescriptors reports whether this process has fewer than eight free file descriptors. Testing for one is not
// enough: a leaking handler always leaves free the descriptor that its connection used.
func (s *Started) OutOfDescriptors() bool {
	const few = 8
	for range few {
		f, err := os.Open(os.DevNull)
		if err != nil {
			return s.lacksDescriptors(err)
		}
		defer f.Close()
	}
	return false
}

// lacksDescriptors reports whether err means that this process has run out of file descriptors. It is always false in a
// simulated process.
func (s *Started) lacksDescriptors(err error) bool {
	return s.ProcessID != "" && durable.NoDescriptor(err)
}

// checkRollback returns an error if the previous binary cannot be restored. Unlike CheckRestorable, it ignores a lack
// of file descriptors, which rollBack handles.
func (s *Started) checkRollback() error {
	if err := s.CheckRestorable(context.Background()); !s.lacksDescriptors(err) {
		return err
	}
	return nil
}

// rollBack restores and starts the previous binary, restarting this binary first if it is out of file descriptors. It
// returns only on failure.
func (s *Started) rollBack(why journal.Failure) error {
	if !s.hasStandby(s.Journal.Now()) && s.OutOfDescriptors() {
		return s.restartToRollBack(why)
	}
	return s.restoreAndRestart(why)
}

// restartToRollBack execs this binary again to free its file descriptors, so that the new start can roll back. It
// returns only on failure.
func (s *Started) restartToRollBack(why journal.Failure) error {
	s.Watchdog.Say(MsgRollingBack)
	if err := s.Journal.SealInMemory(func(j *journal.Journal) { j.Failure = why }); err != nil {
		return fmt.Errorf("upgrade: %s, and the rollback failed: %w", s.describeFailure(why), err)
	}
	defer s.passOnFailure(why)()
	return fmt.Errorf("upgrade: %s, has no file descriptor for its rollback, and could not be restarted: %w; "+
		"run the command put-back", s.describeFailure(why), s.reexec(why))
}

// passOnFailure prepares an exec that frees leaked descriptors. It passes the failure why in the environment, so that
// the next start rolls back, unless another binary is installed by now. Call undo if the exec fails.
func (s *Started) passOnFailure(why journal.Failure) (undo func()) {
	if s.Trial.execFunc() != nil { // that function makes the sockets inheritable again
		closeAllOnExec()
	}
	if installed, err := os.Lstat(s.Program.Path); err == nil && os.SameFile(installed, s.Program.Info) {
		encoded, _ := json.Marshal(why) // cannot fail
		startup.Setenv(failedEnv, fmt.Sprintf("%d:%s", os.Getpid(), encoded))
	}
	return func() { startup.Unsetenv(failedEnv) }
}

// finishRollback performs the rollback for which this process restarted itself after running out of file descriptors.
// If there is none or it fails, finishRollback returns and startup continues normally.
func finishRollback(id Identity, back RestoreFunc) {
	var why journal.Failure
	pid, encoded, _ := strings.Cut(startup.Getenv(failedEnv), ":")
	startup.Unsetenv(failedEnv)
	if pid != strconv.Itoa(os.Getpid()) {
		return
	}
	if json.Unmarshal([]byte(encoded), &why) != nil {
		return
	}
	p, err := binfile.Find()
	if err != nil {
		return
	}
	defer p.Close()
	sysinfo.AwaitStart(p)
	s := Complete(&Started{Identity: id, Program: p, Back: back, Start: startup.Get()})
	j, err := s.Journal.Open(p)
	if err != nil {
		return
	}
	if j.Bakes() && j.Bake.Watches(id.Version) {
		why, _ = s.failBake(context.Background(), why)
	} else if f, err := s.Look(j, true); err != nil || f.Recovery() != journal.StartRollsBack {
		return
	}
	if why.Why != "" {
		_ = s.restoreAndRestart(why) // Boot tries again, and reports the error
	}
}

// watchDescriptors rolls back a binary that has no free descriptor for ConfirmTimeout, in its trial or observation. It
// may look healthy, but can write no record, so it would be neither accepted nor rolled back.
func (s *Started) watchDescriptors() {
	limit := s.Journal.Now().ConfirmTimeout()
	why := journal.CauseOther.Failure("%s for %v", whyExhausted, limit)
	for exhausted := time.Duration(0); limit > 0 && (s.OnTrial() || s.Observed()) && !s.Ending(); time.Sleep(time.Second) {
		exhausted += time.Second
		if !s.OutOfDescriptors() {
			exhausted = 0
		}
		switch j := s.Journal.Now(); {
		case exhausted <= limit:
		case s.MayReject():
			s.Reject(why)
		case j.Bakes() && j.AcceptedReversal().Allows():
			undo := s.passOnFailure(why)
			_ = s.StartOver() // as after a crash; if the exec fails, it is tried again later
			undo()
			exhausted = 0
		}
	}
}
