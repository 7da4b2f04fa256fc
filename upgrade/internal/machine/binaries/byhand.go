package binaries

import (
	"context"
	"errors"
	"io/fs"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// RunsByHand reports whether the running binary, whose digest is running, was installed by hand
// while the run of j worked. t is the turn of this member; nil if it has none.
func (s *Set) RunsByHand(j journal.Journal, running archive.Digest, t *tracking.Turn) bool {
	return t != nil && j.ReplacedByHand(running, func() bool {
		switch t.State {
		case tracking.Granted, tracking.Claimed, tracking.Prepared:
			return true // no rename was permitted in this turn
		}
		_, err := durable.OS{}.Lstat(s.started.Program.NextPath())
		return !errors.Is(err, fs.ErrNotExist)
	})
}

// NoteDisplaced notes the file that the prepared binary will replace. byHand says that this is
// neither the running binary nor the target of the turn. Call it after Prepare, which notices a
// change while it works.
func (s *Set) NoteDisplaced(ctx context.Context, target archive.Digest) (manual bool, err error) {
	now, err := binfile.At(s.started.Program.Path)
	if err != nil {
		return false, err
	}
	defer now.Close()
	file := binfile.StampOf(binfile.Info(now))
	s.mu.Lock()
	s.displaced = file
	untouched := file == s.running
	s.mu.Unlock()
	if untouched {
		return false, nil
	}
	onDisk, err := now.Digest(ctx)
	if err != nil {
		return false, err
	}
	running, err := s.started.Program.Digest(ctx)
	return onDisk != running && onDisk != target, err
}

// trackLink is called before the running file gets a second name, and done after it. A link moves the time of change as a
// write does, and NoteDisplaced would read the whole file for that.
func (s *Set) trackLink() (done func()) {
	stamp := func() durable.Info {
		info, _ := durable.OS{}.Lstat(s.started.Program.Path) // zero is no file's
		return info
	}
	before := stamp()
	return func() {
		after := stamp()
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.running.Untouched(before) && s.running.File(after) {
			s.running = binfile.StampOf(after)
		}
	}
}

// ChangedSincePrepare reports whether the file that NoteDisplaced has seen was replaced or removed.
// If the path cannot be read, it leaves the error to Install.
func (s *Set) ChangedSincePrepare() bool {
	s.mu.Lock()
	was := s.displaced
	s.mu.Unlock()
	now, err := durable.OS{}.Lstat(s.started.Program.Path)
	return !was.File(now) && (err == nil || errors.Is(err, fs.ErrNotExist))
}

// Installed reports whether the file at the path has that digest.
func (s *Set) Installed(ctx context.Context, digest archive.Digest) bool {
	now, err := binfile.At(s.started.Program.Path)
	if err != nil {
		return false
	}
	defer now.Close()
	d, err := now.Digest(ctx)
	return err == nil && d == digest
}

// AtPath returns api.StatusMember.AtPath: what is at the path, if the next start would not run what
// runs now. During a turn that is as it should be, and it returns "".
func (s *Set) AtPath(ctx context.Context) string {
	p := s.started.Program
	if !s.started.Ledger.Now().Idle() || p.Path == "" {
		return ""
	}
	info, err := durable.OS{}.Lstat(p.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return api.AtPathNone
	}
	if err != nil || binfile.StampOf(info).File(binfile.Info(p)) {
		return ""
	}
	s.mu.Lock()
	known, differs := s.foreign, s.differs
	s.mu.Unlock()
	if !known.Untouched(info) {
		running, err := p.Digest(ctx)
		if err != nil {
			return ""
		}
		differs = !s.Installed(ctx, running)
		s.mu.Lock()
		s.foreign, s.differs = binfile.StampOf(info), differs
		s.mu.Unlock()
	}
	if differs {
		return api.AtPathOther
	}
	return "" // the same binary was installed once more
}
