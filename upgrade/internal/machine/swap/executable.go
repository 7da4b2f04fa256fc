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

// An Executable replaces the program of the local server, as upgrade.Executable says.
type Executable struct {
	Program    binfile.Program     // that is replaced
	Names      []string            // that it may have in an archive besides the name of its file
	Platform   archive.Platform    // whose files are taken from an archive; that of this build if zero
	Companions []string            // base names of files beside the program, replaced with it where present
	Former     []string            // those of Companions that only an earlier release has named; Prepare leaves them
	Copier     capabilities.Copier // capabilities.File{} if nil

	fs durable.FS // durable.OS{} if nil
}

// ErrChanged is returned, wrapped, when a file is not as Prepare left it:
// somebody else has replaced the program, or touched what was prepared. Discard
// and Prepare again, once it is known who.
var ErrChanged = errors.New("changed since it was prepared")

// Prepare implements Replacer. Where the kernel refuses to keep the owner or to
// make a hard link, the new program belongs to the user of this process, and
// the previous one is kept as a copy; Notes say so. They also name companions
// that were left out. A setuid or setgid program whose owner cannot be kept is
// refused.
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

// Commit implements Replacer. What lies prepared is compared with what Prepare
// left, and nothing is put in place unless all files are as they were.
func (e *Executable) Commit(ctx context.Context) error {
	s, err := e.Swap("commit")
	if err != nil {
		return err
	}
	return s.wrap(s.commit(ctx))
}

// Discard implements Replacer. After a Commit that stopped between two files it
// puts those that were already in place back.
func (e *Executable) Discard(ctx context.Context) error {
	s, err := e.Swap("discard the prepared files of")
	if err != nil {
		return err
	}
	return s.wrap(s.discard(ctx))
}

// Restore implements Replacer. What is prepared is discarded first. Companions
// that were replaced together with the program are put back before it. On a disk
// with no room for a second name, a file that was put back is kept no more.
func (e *Executable) Restore(ctx context.Context) error {
	s, err := e.Swap("restore")
	if err != nil {
		return err
	}
	return s.wrap(s.restore(ctx, true))
}

// RestoreSoon is Restore for a caller whose journal has it made again until it is
// durable: a crash may undo the last rename. Where a rollback is undone (back), its
// target is kept.
func RestoreSoon(e *Executable, ctx context.Context, p Pair, undoRollback bool) error {
	if undoRollback {
		return Exchange(e, ctx, p)
	}
	s, err := e.Swap("restore")
	if err != nil {
		return err
	}
	return s.wrap(s.restore(ctx, false))
}

// Sweep removes what an interrupted call left and nothing refers to any more.
// What is prepared stays, and so does a Commit that can be gone on with. Call it
// when no other call is under way, in this process or another.
func (e *Executable) Sweep(ctx context.Context) error {
	s, err := e.Swap("clean up next to")
	if err != nil {
		return err
	}
	return s.wrap(s.sweep(ctx))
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

func (e *Executable) Swap(op string) (*swap, error) {
	s := &swap{fs: e.fs, copier: e.Copier, binary: e.Program, former: e.Former, op: op}
	if s.fs == nil {
		s.fs = durable.OS{}
	}
	if s.copier == nil {
		s.copier = capabilities.File{}
	}
	if !filepath.IsAbs(e.Program.Path) {
		return nil, s.wrap(fmt.Errorf("its path is not absolute; use FindProgram: %w", fs.ErrInvalid))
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

// sibling returns the file called name in the directory of the program.
func (s *swap) sibling(name string) binfile.Program {
	return binfile.Program{Path: filepath.Join(s.binary.Dir(), name)}
}

func (s *swap) wrap(err error) error {
	if err != nil {
		return fmt.Errorf("upgrade: %s %s: %w", s.op, s.binary.Path, err)
	}
	return nil
}

func (s *swap) note(format string, args ...any) {
	s.notes = append(s.notes, fmt.Sprintf(format, args...))
}

// Prepared is what a Prepare found and made.
type Prepared struct {
	Program archive.Digest // of the new program
	Path    string         // where it lies until Commit: an executable file
	Notes   []string       // what was done otherwise than usual, a sentence each
}
