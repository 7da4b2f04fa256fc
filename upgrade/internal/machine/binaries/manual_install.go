package binaries

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// InstalledManually reports whether the running binary, whose digest is running, was installed manually during the run
// recorded in j. t is this member's turn, or nil if it has none.
func (s *Set) InstalledManually(j journal.Journal, running archive.Digest, t *tracking.Turn) bool {
	return t != nil && j.ReplacedManually(running, func() bool {
		switch t.State {
		case tracking.Granted, tracking.Claimed, tracking.Prepared:
			return true // no rename was permitted in this turn
		}
		// While the prepared file exists, the old binary runs only because it has not been replaced yet.
		_, err := durable.OS{}.Lstat(s.started.Program.NextPath())
		return !errors.Is(err, fs.ErrNotExist)
	})
}

// NoteDisplaced remembers the file that the prepared binary will replace. It reports whether that file was installed
// manually, meaning that it is neither the running binary nor target. Call it after Prepare, which detects changes made
// during its own work.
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

// trackLink keeps s.running, the remembered metadata of the running binary, current when the library hard-links the
// running binary. Call it before making the link, and call done afterwards. A link changes the ctime just as a write
// does, which would make NoteDisplaced read the whole file.
func (s *Set) trackLink() (done func()) {
	stamp := func() durable.Info {
		info, _ := durable.OS{}.Lstat(s.started.Program.Path) // the zero Info matches no file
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

// ChangedSincePrepare reports whether the installed binary was replaced or removed since the new one was prepared, so
// that a manual installation is not overwritten. If the path cannot be read, it leaves the error to Install.
func (s *Set) ChangedSincePrepare() bool {
	s.mu.Lock()
	was := s.displaced
	s.mu.Unlock()
	now, err := durable.OS{}.Lstat(s.started.Program.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	return !was.File(now)
}

// Installed reports whether the file at the binary's path has the given digest.
func (s *Set) Installed(ctx context.Context, digest archive.Digest) bool {
	d, err := s.InstalledDigest(ctx)
	return err == nil && d == digest
}

// AtPath compares the installed file with the running binary, for api.StatusMember.AtPath. It returns api.AtPathNone if
// the file is missing, api.AtPathOther if it differs, and otherwise "". During a turn a difference is expected, so it
// returns "".
func (s *Set) AtPath(ctx context.Context) string {
	p := s.started.Program
	if !s.started.Journal.Now().Idle() || p.Path == "" {
		return ""
	}

	info, err := durable.OS{}.Lstat(p.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return api.AtPathNone
	}
	if err != nil || binfile.StampOf(info).File(binfile.Info(p)) {
		return ""
	}

	installed, _ := s.InstalledDigest(ctx)
	if running, err := p.Digest(ctx); err != nil || running == installed {
		return ""
	}
	return api.AtPathOther
}

// InstalledDigest returns the digest of the file at the binary's path. It reads the file only if that has changed.
func (s *Set) InstalledDigest(ctx context.Context) (archive.Digest, error) {
	running := s.started.Program
	if info, err := os.Stat(running.Path); err == nil && !info.Mode().IsRegular() { // opening a FIFO would block
		return "", binfile.NotRegularError(running.Path, info.Mode())
	}

	installed, err := binfile.At(running.Path)
	if err != nil {
		return "", errors.Unwrap(err) // without the mention of the running binary
	}
	defer installed.Close()
	info := binfile.Info(installed)
	stamp := binfile.StampOf(info).Settled(time.Now())

	// s.foreign and s.foreignDigest cache the last file at this path that was not the running binary.
	s.mu.Lock()
	cachedFile := s.foreign
	cachedDigest := s.foreignDigest
	s.mu.Unlock()

	if stamp.File(binfile.Info(running)) {
		return running.Digest(ctx) // the running binary is installed, and caches its own digest
	}
	if cachedFile.Untouched(info) {
		return cachedDigest, nil // the cached file is still installed
	}

	digest, err := installed.Digest(ctx)
	if err != nil {
		return digest, err
	}
	s.mu.Lock()
	s.foreign = stamp
	s.foreignDigest = digest
	s.mu.Unlock()
	return digest, nil
}
