package guard

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// WatchApply creates or removes the file in which NoteApply marks whether the state machine is in Apply. The file is
// needed while journal.Escape is armed. Its single byte outlasts any kind of exit, and needs no sync. If the file
// cannot be created, crashes in Apply are not counted.
func (s *Started) WatchApply(on bool) {
	path := binfile.ApplyingPath(s.Program)
	file := s.applying.Load()

	switch {
	case on && file == nil:
		if binfile.RemoveOwn(path) != nil {
			return
		}
		created, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return
		}
		s.applying.Store(created)
		durable.Disown(path)

	case !on && file != nil:
		s.applying.Store(nil)
		file.Close()
		_ = binfile.RemoveOwn(path)
	}
}

// NoteApply records whether the state machine is in Apply, if WatchApply is on.
func (s *Started) NoteApply(inApply bool) {
	file := s.applying.Load()
	if file == nil {
		return
	}

	mark := "0"
	if inApply {
		mark = "1"
	}
	_, _ = file.WriteAt([]byte(mark), 0)
}

// CrashedInApply reports whether the escape is armed, and the last process has exited in Apply.
func (s *Started) CrashedInApply() bool {
	if !s.Journal.Now().Escape.Armed {
		return false
	}
	mark, _ := os.ReadFile(binfile.ApplyingPath(s.Program))
	return string(mark) == "1"
}

// countApplyCrash counts the exit of the last process if it was in Apply. At the limit, it installs and starts the
// prepared binary, and returns only if that fails.
func (s *Started) countApplyCrash() error {
	if !s.CrashedInApply() {
		return nil
	}
	if s.Lock.Besides() {
		return nil // another server process is running, and may be in Apply now
	}

	countErr := s.Journal.Edit(func(j *journal.Journal) {
		j.Escape.Crashes++

		// The running binary may still be observed after its own upgrade. This crash must not count there too.
		j.Bake.Running = false
	})
	removeErr := binfile.RemoveOwn(binfile.ApplyingPath(s.Program))
	if err := errors.Join(countErr, removeErr); err != nil {
		return fmt.Errorf("upgrade: count a crash in Apply: %w", err)
	}

	state := s.Journal.Now()
	if state.Escape.Crashes < state.Guard.Limit {
		return nil
	}

	err := s.escape(state) // returns only on failure
	return fmt.Errorf("upgrade: %s crashes on a log entry, and the prepared %s could not be started: %w; "+
		"install it manually", state.OldVersion, state.NewVersion, err)
}

// escape installs and execs the prepared binary, because the running one keeps crashing on a log entry. armed is the
// journal in which that was allowed. escape returns only on failure.
func (s *Started) escape(armed journal.Journal) error {
	ctx := context.Background()

	// Disarm the escape first, so that it is tried only once.
	if err := s.Journal.Edit(func(j *journal.Journal) { j.Escape = journal.Escape{} }); err != nil {
		return err
	}

	running, err := s.Program.Digest(ctx)
	if err != nil || running != armed.Old {
		return errors.Join(errors.New("the binary was replaced manually"), err)
	}
	prepared, err := durable.OS{}.Lstat(s.Program.NextPath())
	if err != nil {
		return err
	}

	// As in any turn, the journal announces the rename before it happens.
	err = s.Journal.Edit(func(j *journal.Journal) {
		j.Phase = journal.PhaseReplacing
		j.NewFile = binfile.StampOf(prepared)
		j.Analysis = armed.Escape.Analysis
		j.Escaped = true
	})
	if err != nil {
		return err
	}
	if err := armed.Executable(s.Program).Commit(ctx); err != nil {
		return err
	}

	s.Watchdog.Over() // the watchdog of an observation cannot monitor a trial
	return s.StartOver()
}
