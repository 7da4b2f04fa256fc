package binaries

import (
	"errors"
	"io"
	"os"
	"syscall"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/sched"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// PlaceProbe makes the blob src an executable file at program.ProbePath, and returns that path. It reads src to its end, which
// compares the digest. The caller removes the file; after an error there is none.
func (s *Set) PlaceProbe(src io.Reader) (path string, err error) {
	s.oldProbe.Do(func() {}) // RemoveLeftovers must leave the new probe alone
	path = binfile.ProbePath(s.started.Program)
	if err := binfile.RemoveOwn(path); err != nil {
		return "", err
	}
	if linkBlob(src, path) {
		_, err = io.Copy(io.Discard, sched.Yielding(src))
	} else {
		err = copyBlob(src, path)
	}
	if err != nil {
		os.Remove(path)
		return "", err
	}
	swap.AwaitForks()
	return path, nil
}

// linkBlob gives the file that src reads the second name path, and lets its owner execute it. It reports false if that cannot
// be done, or would not show whether a new file in that directory starts: a link keeps its security label and access list.
func linkBlob(src io.Reader, path string) bool {
	stored, ok := src.(interface{ Blocks() syscall.Conn }) // of an archive.Dir
	if !ok {
		return false
	}
	blob, ok := stored.Blocks().(*os.File)
	if !ok || hasAttributes(blob.Name()) || os.Link(blob.Name(), path) != nil {
		return false
	}
	open, openErr := blob.Stat()
	linked, linkedErr := os.Lstat(path)
	if errors.Join(openErr, linkedErr) == nil && os.SameFile(open, linked) && blob.Chmod(0o700) == nil {
		return true
	}
	os.Remove(path) // if it stays, the copy fails and says why
	return false
}

// hasAttributes reports whether the file at path has extended attributes, or may have some.
func hasAttributes(path string) bool {
	f, err := durable.OS{}.Open(path)
	if err != nil {
		return true
	}
	defer f.Close()
	attrs, err := f.Xattrs()
	return err != nil || len(attrs) > 0
}

func copyBlob(src io.Reader, path string) error {
	dst, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o700)
	if err != nil {
		return err
	}
	_, err = io.Copy(dst, sched.Yielding(src))
	return errors.Join(err, dst.Close())
}
