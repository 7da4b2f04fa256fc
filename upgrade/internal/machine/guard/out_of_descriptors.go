package guard

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/wait"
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
		// os.Open would add five system calls for each file, and an observed server asks again and again.
		fd, err := syscall.Open(os.DevNull, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
		if err != nil {
			return s.lacksDescriptors(err)
		}
		defer syscall.Close(fd) // all of them must be open at once
	}
	return false
}

// lacksDescriptors reports whether err means that this process has run out of file descriptors. It is always false in a
// simulated process.
func (s *Started) lacksDescriptors(err error) bool {
	return s.ProcessID != "" && durable.NoDescriptor(err)
}

// restartToRollBack execs this binary again to free its file descriptors, so that the new start can roll back. It
// returns only on failure.
func (s *Started) restartToRollBack(why journal.Failure) error {
	s.Watchdog.Say(MsgRollingBack)
	if err := s.Journal.SealInMemory(func(j *journal.Journal) { j.Failure = why }); err != nil {
		return fmt.Errorf("upgrade: %s, and the rollback failed: %w", s.describeFailure(why), err)
	}

	undo := s.passOnFailure(why)
	defer undo()

	failure := s.describeFailure(why)
	err := s.reexec(why) // returns only on failure
	return fmt.Errorf("upgrade: %s, has no file descriptor for its rollback, and could not be restarted: %w; "+
		"run the command put-back", failure, err)
}

// passOnFailure prepares an exec that frees leaked descriptors. It passes the failure why in the environment, so that
// the next start rolls back, unless another binary is installed by now. Call undo if the exec fails.
func (s *Started) passOnFailure(why journal.Failure) (undo func()) {
	if s.Trial.execFunc() != nil { // that function makes the sockets inheritable again
		closeAllOnExec()
	}

	installed, err := os.Lstat(s.Program.Path)
	stillInstalled := err == nil && os.SameFile(installed, s.Program.Info)
	if stillInstalled {
		encoded, _ := json.Marshal(why) // cannot fail
		startup.Setenv(failedEnv, fmt.Sprintf("%d:%s", os.Getpid(), encoded))
	}
	return func() { startup.Unsetenv(failedEnv) }
}

// takePassedFailure returns the failure that passOnFailure has left for this process, if any, and removes it from the
// environment.
func takePassedFailure() (why journal.Failure, ok bool) {
	pid, encoded, _ := strings.Cut(startup.Getenv(failedEnv), ":")
	startup.Unsetenv(failedEnv)
	if pid != strconv.Itoa(os.Getpid()) {
		return journal.Failure{}, false
	}

	err := json.Unmarshal([]byte(encoded), &why)
	return why, err == nil
}

// finishRollback performs the rollback for which this process restarted itself after running out of file descriptors.
// If there is none or it fails, finishRollback returns and startup continues normally.
func finishRollback(id Identity, back RestoreFunc) {
	why, ok := takePassedFailure()
	if !ok {
		return
	}

	program, err := binfile.Find()
	if err != nil {
		return
	}
	defer program.Close()
	sysinfo.AwaitStart(program)

	s := Complete(&Started{Identity: id, Program: program, Back: back, Start: startup.Get()})
	state, err := s.Journal.Open(program)
	if err != nil {
		return
	}

	if s.readyToRollBack(state, why) {
		_ = s.restoreAndRestart(why) // Boot tries again, and reports the error
	}
}

// readyToRollBack reports whether the running binary, which has failed because of why, can be rolled back now. state is
// its journal. An accepted binary has no trial to fail, so its rollback is first begun in the journal.
func (s *Started) readyToRollBack(state journal.Journal, why journal.Failure) bool {
	observed := state.Bakes() && state.Bake.Watches(s.Identity.Version)
	if observed {
		begun, _ := s.failBake(context.Background(), why)
		return begun.Why != ""
	}

	const unfit = true // a binary on trial is rolled back at once, as after a failed self-check
	found, err := s.Look(state, unfit)
	return err == nil && found.Recovery() == journal.StartRollsBack && why.Why != ""
}

// watchDescriptors rolls back a binary that has no free descriptor for ConfirmTimeout, in its trial or observation. It
// may look healthy, but can write no record, so it would be neither accepted nor rolled back.
func (s *Started) watchDescriptors() {
	limit := s.Journal.Now().ConfirmTimeout()
	if limit <= 0 {
		return // there is no automatic rollback
	}
	why := journal.CauseOther.Failure("%s for %v", whyExhausted, limit)

	interval := BeatInterval(limit)
	var exhaustedFor time.Duration
	for s.OnTrial() || s.Observed() {
		if s.Ending() {
			return
		}

		if s.OutOfDescriptors() {
			exhaustedFor += interval
		} else {
			exhaustedFor = 0
		}

		if exhaustedFor > limit {
			state := s.Journal.Now()
			switch {
			case s.MayReject():
				// The binary is on trial, and the trial performs the rollback.
				s.Reject(why)
			case state.Bakes() && state.AcceptedReversal().Allows():
				// The binary is accepted, but still observed. It execs itself, and the new start performs the rollback.
				s.restartAcceptedBinary(why)
				exhaustedFor = 0 // the exec has failed, and is tried again later
			}
		}
		time.Sleep(wait.UntilTick(interval))
	}
}

// restartAcceptedBinary restarts the binary as after a crash, so that the new start rolls it back because of why.
// It returns only if the exec fails.
func (s *Started) restartAcceptedBinary(why journal.Failure) {
	undo := s.passOnFailure(why)
	_ = s.StartOver()
	undo()
}
