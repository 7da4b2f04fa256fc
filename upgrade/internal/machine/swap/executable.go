package swap

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"runtime"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// An Executable replaces the binary of the local server. It implements upgrade.Executable, which documents the
// behavior.
type Executable struct {
	Program    binfile.Program     // the binary to replace
	Names      []string            // other names that the binary may have in an archive
	Platform   archive.Platform    // selects the files of an archive; zero means this build's platform
	Companions []string            // base names of files next to the binary, replaced with it if present
	Former     []string            // the Companions that only an earlier release listed; Prepare skips them
	Copier     capabilities.Copier // capabilities.File{} if nil

	fs durable.FS // durable.OS{} if nil
}

// ErrChanged is returned, wrapped, when the installed binary or a prepared file was changed externally after Prepare.
// Find the cause, then call Discard and Prepare again.
var ErrChanged = errors.New("changed since it was prepared")

// Prepare writes the binary and companions of release v next to the installed files, for Commit to install.
//
// If the kernel refuses to preserve the owner, the new binary belongs to the user of this process; for a setuid or
// setgid binary that is an error. If it refuses a hard link, the previous binary is kept as a copy. Prepared.Notes
// reports these cases and any skipped companions.
func (e *Executable) Prepare(ctx context.Context, v archive.Verified) (Prepared, error) {
	if v.IsZero() {
		return Prepared{}, fmt.Errorf("upgrade: prepare %s: the release was not checked: %w", e.Program.Path, fs.ErrInvalid)
	}
	files := v.Release().For(e.platform())
	if f, ok := v.Release().Program(e.platform(), append([]string{e.Program.Base()}, e.Names...)...); ok {
		files[e.Program.Base()] = f
	}
	return e.PrepareFiles(ctx, files, v.Open)
}

type openFunc func(ctx context.Context, name string) (io.ReadSeekCloser, int64, error)

// Commit durably renames the prepared files into place. It installs nothing unless all files are unchanged since
// Prepare.
func (e *Executable) Commit(ctx context.Context) error {
	return e.do("commit", func(s *swap) error { return s.commit(ctx) })
}

// Discard removes the prepared files. After a Commit that stopped between two files, it also restores the files that
// were already replaced.
func (e *Executable) Discard(ctx context.Context) error {
	return e.do("discard the prepared files of", func(s *swap) error { return s.discard(ctx) })
}

// Restore discards any prepared files and reinstalls the previous binary, after the companions that were replaced with
// it. If the disk is too full for a hard link, a restored file is no longer kept as the previous one.
func (e *Executable) Restore(ctx context.Context) error {
	return e.do("restore", func(s *swap) error { return s.restore(ctx, true) })
}

// RestoreSoon reinstalls the previous binary like Restore, but skips the final sync, so that the server restarts
// sooner. A crash may undo the last rename, so the caller's journal must ensure that the call is then repeated. If a
// rollback installed the failed binary (undoRollback), it calls [Exchange] instead, which keeps that binary for another
// attempt.
func RestoreSoon(e *Executable, ctx context.Context, p Pair, undoRollback bool) error {
	if undoRollback {
		return Exchange(e, ctx, p)
	}
	return e.do("restore", func(s *swap) error { return s.restore(ctx, false) })
}

// Sweep removes orphaned files left by an interrupted call. It leaves a complete preparation and a resumable Commit
// intact. No other call may be in progress, in this process or another.
func (e *Executable) Sweep(ctx context.Context) error {
	return e.do("clean up next to", func(s *swap) error { return s.sweep(ctx) })
}

func (e *Executable) platform() archive.Platform {
	if e.Platform == (archive.Platform{}) {
		return archive.Platform{OS: runtime.GOOS, Arch: runtime.GOARCH}
	}
	return e.Platform
}

// A swap is one call on an Executable, with every default filled in.
type swap struct {
	fs         durable.FS
	copier     capabilities.Copier
	binary     binfile.Program
	companions []binfile.Program
	former     []string
	op         string
	notes      []string
}

// Swap validates e and returns the state for one operation on its files. op names the operation in errors.
func (e *Executable) Swap(op string) (*swap, error) {
	s := &swap{fs: e.fs, copier: e.Copier, binary: e.Program, former: e.Former, op: op}
	if s.fs == nil {
		s.fs = durable.OS{}
	}
	if s.copier == nil {
		s.copier = capabilities.File{}
	}

	if !filepath.IsAbs(e.Program.Path) {
		return nil, s.wrap(fmt.Errorf("its path is not absolute; use ProgramAt: %w", fs.ErrInvalid))
	}
	if runtime.GOOS == "windows" {
		return nil, s.wrap(fmt.Errorf("a running binary cannot be replaced by one rename here: %w", errors.ErrUnsupported))
	}
	if err := CheckCompanions(e.Program, e.Companions); err != nil {
		return nil, s.wrap(err)
	}

	for _, name := range e.Companions {
		s.companions = append(s.companions, s.sibling(name))
	}
	return s, nil
}

// do runs f as one operation on the files of e, and adds op and the binary's path to its error.
func (e *Executable) do(op string, f func(*swap) error) error {
	s, err := e.Swap(op)
	if err != nil {
		return err
	}
	return s.wrap(f(s))
}

// sibling returns the file called name in the binary's directory.
func (s *swap) sibling(name string) binfile.Program {
	return binfile.Program{Path: filepath.Join(s.binary.Dir(), name)}
}

// wrap adds the operation and the binary's path to a non-nil error.
func (s *swap) wrap(err error) error {
	if err != nil {
		return fmt.Errorf("upgrade: %s %s: %w", s.op, s.binary.Path, err)
	}
	return nil
}

// note adds a message for the operator to Prepared.Notes.
func (s *swap) note(format string, args ...any) {
	s.notes = append(s.notes, fmt.Sprintf(format, args...))
}

// Prepared is the result of Prepare.
type Prepared struct {
	Program archive.Digest // digest of the new binary
	Path    string         // path of the new, executable binary until Commit
	Notes   []string       // deviations from the usual procedure, one sentence each
}
