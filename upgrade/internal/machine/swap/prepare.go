package swap

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A target is one file to be replaced.
type target struct {
	binfile.Program
	file archive.File
	old  durable.Info // the file to be replaced
	keep bool         // whether old becomes the previous file
	mode fs.FileMode  // in a rollback, the mode of the previous file; otherwise 0
}

// PrepareFiles is like Prepare, but takes the release's files by base name and a function that opens them.
func (e *Executable) PrepareFiles(ctx context.Context, files map[string]archive.File, open openFunc) (Prepared, error) {
	s, err := e.Swap("prepare")
	if err != nil {
		return Prepared{}, err
	}

	// Discard before inspecting the installed files, because it restores companions after an unfinished Commit.
	if err := s.discard(ctx); err != nil {
		return Prepared{}, s.wrap(err)
	}
	targets, drop, err := s.targets(ctx, e.platform(), files, open)
	if err != nil {
		return Prepared{}, s.wrap(err)
	}

	copyFromRelease := func(t target) (durable.Info, error) {
		content, _, err := open(ctx, t.file.Name)
		if err != nil {
			return durable.Info{}, err
		}
		defer content.Close()
		return s.copyNext(ctx, t, content)
	}
	return s.prepareAll(ctx, targets, &List{Drop: drop}, copyFromRelease)
}

// targets returns the files to replace, with the server's binary last. drop names the companions that are not replaced,
// and whose previous file would therefore no longer match the previous binary.
func (s *swap) targets(ctx context.Context, p archive.Platform, files map[string]archive.File,
	open openFunc) (targets []target, drop []string, err error) {
	if ctx.Err() != nil {
		return nil, nil, context.Cause(ctx)
	}

	server, ok := files[s.binary.Base()]
	if !ok {
		return nil, nil, fmt.Errorf("the release has no file bin/%s/%s: %w", p, s.binary.Base(), fs.ErrNotExist)
	}

	info, err := s.fs.Lstat(s.binary.Path)
	if err != nil {
		return nil, nil, err
	}
	if !info.Mode.IsRegular() {
		return nil, nil, fmt.Errorf("it is not a regular file but %v; resolve links before (Boot does): %w",
			info.Mode.Type(), fs.ErrInvalid)
	}

	// Reinstalling an identical binary must leave the previous binary and its companions as the rollback target.
	identical, err := s.hasContent(ctx, s.binary.Path, info, server, open)
	if err != nil {
		return nil, nil, err
	}
	binary := target{Program: s.binary, file: server, old: info, keep: !identical}
	return s.withCompanions(binary, p, files)
}

// withCompanions returns the files to replace: the companions, followed by binary. files holds the release's files for
// platform p. drop names the companions whose previous file must be removed.
func (s *swap) withCompanions(binary target, p archive.Platform,
	files map[string]archive.File) (targets []target, drop []string, err error) {
	for _, companion := range s.companions {
		found, replaced, err := s.companionTarget(companion, p, files)
		if err != nil {
			return nil, nil, err
		}
		if replaced {
			found.keep = binary.keep // the old companion is kept for a rollback only together with the old binary
			targets = append(targets, found)
			continue
		}

		// This companion stays. With binary.keep, the old binary becomes the previous one. An existing previous file of
		// the companion would not match that binary, so it must go.
		_, hasPrevious, err := s.lstat(companion.PreviousPath())
		if err != nil {
			return nil, nil, err
		}
		if hasPrevious && binary.keep {
			drop = append(drop, companion.Base())
		}
	}

	return append(targets, binary), drop, nil
}

// companionTarget describes the replacement of companion by one of files, the release's files for platform. If the
// companion is not replaced, it reports false and adds a note where the operator needs one.
func (s *swap) companionTarget(companion binfile.Program, platform archive.Platform,
	files map[string]archive.File) (_ target, replaced bool, _ error) {
	info, exists, err := s.lstat(companion.Path)
	if err != nil {
		return target{}, false, err
	}

	name := companion.Base()
	file, inRelease := files[name]
	switch {
	case slices.Contains(s.former, name):
		// Only an earlier release listed this companion, so it is skipped without a note.
	case !exists:
		s.note("companion %s is not installed next to the server; skipped.", name)
	case !info.Mode.IsRegular():
		s.note("companion %s is not a regular file but %v; skipped.", name, info.Mode.Type())
	case !inRelease:
		s.note("companion %s is not in the release for %s; it stays as it is.", name, platform)
	default:
		return target{Program: companion, file: file, old: info}, true, nil
	}
	return target{}, false, nil
}

// hasContent reports whether the file at path, which info describes, has the same content as the release's file. open
// opens the files of the release.
func (s *swap) hasContent(ctx context.Context, path string, info durable.Info, file archive.File, open openFunc) (bool, error) {
	if info.Size != file.Size {
		return false, nil
	}

	if s.knownToDiffer(ctx, info, file) {
		return false, nil
	}

	r, _, err := open(ctx, file.Name)
	if err != nil {
		return false, err
	}
	defer r.Close()
	f, err := s.fs.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	return sameBytes(ctx, f, r)
}

// knownToDiffer reports whether info describes the running binary, and that binary differs from the release's file. The
// digest of the running binary is cached, so neither file has to be read.
func (s *swap) knownToDiffer(ctx context.Context, info durable.Info, file archive.File) bool {
	isRunningBinary := binfile.StampOf(binfile.Info(s.binary)).File(info)
	if !isRunningBinary {
		return false
	}
	running, err := s.binary.Digest(ctx)
	return err == nil && running != file.Digest
}

// prepareAll prepares the targets and records them in l, calling create to make each new file. On error it removes
// everything that it has prepared.
func (s *swap) prepareAll(ctx context.Context, targets []target, l *List, create func(target) (durable.Info, error)) (Prepared, error) {
	if err := s.prepareEach(ctx, targets, l, create); err != nil {
		// Clean up even if ctx was cancelled.
		if derr := s.clear(s.listedFiles(l)); derr != nil {
			err = errors.Join(err, derr)
		}
		return Prepared{}, s.wrap(err)
	}
	return Prepared{Program: targets[len(targets)-1].file.Digest, Path: s.binary.NextPath(), Notes: s.notes}, nil
}

// slowToRead is the size from which it is cheaper to wait until the stamp of a new file has
// settled than to have Commit read the file again.
const slowToRead = 16 << 20

// prepareEach creates the replacement of each target, and preserves the old files for a rollback. It first stores their
// list l, so that a crash leaves no untracked file, and finally marks l as complete, which permits a Commit.
func (s *swap) prepareEach(ctx context.Context, targets []target, l *List, create func(target) (durable.Info, error)) error {
	l.Format = listFormat
	for _, t := range targets {
		l.Files = append(l.Files, listFile{Name: t.Base(), Digest: t.file.Digest, Size: t.file.Size, Mode: t.mode})
	}

	if err := s.storeList(l); err != nil {
		return err
	}

	// Preserve the old files first. That may take a temporary copy at NextPath, which the new files occupy afterwards.
	if err := s.keepReplacedFiles(ctx, targets, l); err != nil {
		return err
	}

	for i, t := range targets {
		if err := s.prepareOne(ctx, t, &l.Files[i], create); err != nil {
			return err
		}
	}

	// The files must be durable before the list permits a Commit.
	if err := s.fs.SyncDir(s.binary.Dir()); err != nil {
		return err
	}
	l.Complete = true
	return s.storeList(l)
}

// keepReplacedFiles preserves the old file of each target that needs it for a rollback, and records that in l. The
// files of l are in the order of targets.
func (s *swap) keepReplacedFiles(ctx context.Context, targets []target, l *List) error {
	for i, t := range targets {
		if !t.keep {
			continue
		}
		kept, err := s.keep(ctx, t.Program, t.old)
		if err != nil {
			return fmt.Errorf("keep the binary that is to be replaced: %w", err)
		}
		l.Files[i].Keep = kept
	}
	return nil
}

// prepareOne creates the replacement of t. It records the stamps of the new and the old file in entry, so that Commit
// can detect a change to either.
func (s *swap) prepareOne(ctx context.Context, t target, entry *listFile,
	create func(target) (durable.Info, error)) error {
	next, err := create(t)
	if err == nil && next.Size >= slowToRead {
		// Once its timestamp is old enough to reveal a change, Commit need not read this large file again.
		err = wait.For(ctx, binfile.Settle-max(0, time.Since(next.Changed)))
	}
	if err != nil {
		return fmt.Errorf("copy %s: %w", t.file.Name, err)
	}
	entry.Next = binfile.StampOf(next).Settled(time.Now())

	return s.stampReplacedFile(t, entry)
}

// stampReplacedFile records the stamp of the installed file of t in entry. It returns ErrChanged if that file was
// replaced externally since t.old was taken from it.
func (s *swap) stampReplacedFile(t target, entry *listFile) error {
	now, err := s.fs.Lstat(t.Path)
	if err != nil {
		return err
	}
	unchanged := now.Inode == t.old.Inode && now.Size == t.old.Size && now.Written.Equal(t.old.Written)
	if !now.Mode.IsRegular() || !unchanged {
		return fmt.Errorf("%s: %w", t.Path, ErrChanged)
	}
	entry.Old = binfile.StampOf(now)
	return nil
}

// copyNext writes the content of r next to the installed file t, from where Commit renames it into place, and verifies
// its digest.
func (s *swap) copyNext(ctx context.Context, t target, r io.ReadSeeker) (durable.Info, error) {
	src, err := unhashed(r)
	if err != nil {
		return durable.Info{}, err
	}
	j := copyJob{to: t.NextPath(), from: src, size: t.file.Size, want: t.file.Digest, like: t.Path}
	if r, ok := r.(interface{ Blocks() syscall.Conn }); ok { // implemented by readers from an archive.Dir
		j.file = r.Blocks()
	}
	return s.createFile(ctx, j)
}

// unhashed returns a reader for all of r with the digest check of r turned off, which archive.Opener specifies for a
// reader after a seek. copyAndHash computes the digest anyway, and hashing twice would cost a third of the time.
func unhashed(r io.ReadSeeker) (io.Reader, error) {
	first := make([]byte, 1)
	n, err := io.ReadFull(r, first)
	if err != nil && err != io.EOF {
		return nil, err
	}
	for _, offset := range []int64{0, int64(n)} {
		if _, err := r.Seek(offset, io.SeekStart); err != nil {
			return nil, err
		}
	}
	return io.MultiReader(bytes.NewReader(first[:n]), r), nil
}

// keep preserves the installed file p for a rollback, under the temporary name KeptPath, as a hard link or, if the
// kernel refuses that, as a copy. It does nothing and reports false if the previous file is already identical.
func (s *swap) keep(ctx context.Context, p binfile.Program, old durable.Info) (bool, error) {
	previous, exists, err := s.lstat(p.PreviousPath())
	if err != nil {
		return false, err
	}
	if exists && previous.Same(old) {
		return false, nil
	}

	linkErr := s.fs.Link(p.Path, binfile.KeptPath(p))
	if linkErr == nil {
		return true, nil
	}
	if !linkRefused(linkErr) {
		return false, linkErr
	}

	// Fall back to a copy, unless the previous file already is one.
	if exists {
		same, err := s.equalFiles(ctx, p.Path, p.PreviousPath())
		if err != nil || same {
			return false, err
		}
	}
	if err := s.copyFile(ctx, p, p.Path, binfile.KeptPath(p)); err != nil {
		return false, err
	}
	s.note("the kernel does not let this process make a hard link to %s (%v); the previous binary is kept as a copy.",
		p.Base(), ErrnoOf(linkErr))
	return true, nil
}

// copyFile copies the file from, with all its metadata, to the path to. It creates the copy at p.NextPath, the only
// path on which a sudoers rule permits setting capabilities.
func (s *swap) copyFile(ctx context.Context, p binfile.Program, from, to string) error {
	f, err := s.fs.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if _, err := s.createFile(ctx, copyJob{to: p.NextPath(), from: f, size: info.Size, like: from}); err != nil {
		return err
	}
	if to == p.NextPath() {
		return nil
	}
	return s.fs.Rename(p.NextPath(), to)
}

// equalFiles reports whether two files have the same content, mode and
// capabilities. Owners may differ: a copy exists where the owner could not be kept.
func (s *swap) equalFiles(ctx context.Context, a, b string) (bool, error) {
	fileA, err := s.fs.Open(a)
	if err != nil {
		return false, err
	}
	defer fileA.Close()
	fileB, err := s.fs.Open(b)
	if err != nil {
		return false, err
	}
	defer fileB.Close()

	infoA, err := fileA.Stat()
	if err != nil {
		return false, err
	}
	infoB, err := fileB.Stat()
	if err != nil {
		return false, err
	}
	if infoA.Size != infoB.Size || infoA.Mode != infoB.Mode {
		return false, nil
	}

	attrsA, err := fileA.Xattrs()
	if err != nil {
		return false, err
	}
	attrsB, err := fileB.Xattrs()
	if err != nil {
		return false, err
	}
	if !bytes.Equal(attrsA[attrCapability], attrsB[attrCapability]) {
		return false, nil
	}

	return sameBytes(ctx, fileA, fileB)
}

// linkRefused reports whether a failed hard link should fall back to a copy: because of fs.protected_hardlinks, the
// limit on links, or a file system that does not support them.
func linkRefused(err error) bool {
	return refused(err) || errors.Is(err, syscall.EMLINK) || errors.Is(err, syscall.EXDEV)
}

// ErrnoOf returns the syscall.Errno that err wraps, or err itself if there is none.
func ErrnoOf(err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	return err
}
