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

// While journal.Escape is armed, one byte in a file shows whether the state machine is in Apply. It outlasts any kind
// of exit, and needs no sync.

// WatchApply begins or ends the use of that file. If it cannot be created, crashes in Apply are not counted.
func (s *Started) WatchApply(on bool) {
	path := binfile.ApplyingPath(s.Program)
	switch f := s.applying.Load(); {
	case on && f == nil:
		if binfile.RemoveOwn(path) != nil {
			break
		}
		if f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err == nil {
			s.applying.Store(f)
		}
	case !on && f != nil:
		s.applying.Store(nil)
		f.Close()
		_ = binfile.RemoveOwn(path)
	}
}

// NoteApply records whether the state machine is in Apply, if WatchApply is on.
func (s *Started) NoteApply(inApply bool) {
	if f := s.applying.Load(); f != nil {
		mark := "0"
		if inApply {
			mark = "1"
		}
		_, _ = f.WriteAt([]byte(mark), 0)
	}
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
	if !s.CrashedInApply() || s.Lock.Besides() {
		return nil
	}
	err := s.Journal.Edit(func(j *journal.Journal) {
		j.Escape.Crashes++
		j.Bake.Running = false // this is no crash of an earlier release that is still observed
	})
	if err = errors.Join(err, binfile.RemoveOwn(binfile.ApplyingPath(s.Program))); err != nil {
		return fmt.Errorf("upgrade: count a crash in Apply: %w", err)
	}
	j := s.Journal.Now()
	if j.Escape.Crashes < j.Guard.Limit {
		return nil
	}
	return fmt.Errorf("upgrade: %s crashes on a log entry, and the prepared %s could not be started: %w; install it manually",
		j.OldVersion, j.NewVersion, s.escape(j))
}

// escape installs the prepared binary and execs it. It disarms the escape first, so that it is tried only once.
func (s *Started) escape(j journal.Journal) error {
	ctx := context.Background()
	if err := s.Journal.Edit(func(j *journal.Journal) { j.Escape = journal.Escape{} }); err != nil {
		return err
	}
	if running, err := s.Program.Digest(ctx); err != nil || running != j.Old {
		return errors.Join(errors.New("the binary was replaced manually"), err)
	}
	next, err := durable.OS{}.Lstat(s.Program.NextPath())
	if err != nil {
		return err
	}
	if err := s.Journal.Edit(func(n *journal.Journal) {
		n.Phase, n.NewFile, n.Analysis, n.Escaped = journal.PhaseReplacing, binfile.StampOf(next), j.Escape.Analysis, true
	}); err != nil {
		return err
	}
	if err := j.Executable(s.Program).Commit(ctx); err != nil {
		return err
	}
	s.Watchdog.Over() // the watchdog of an observation cannot monitor a trial
	return s.StartOver()
}
