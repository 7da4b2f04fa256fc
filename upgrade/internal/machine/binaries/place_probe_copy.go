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

// PlaceProbe makes the binary in src executable at binfile.ProbePath, and returns that path, so that it can be started
// briefly before it is installed. It reads src to the end, which verifies the digest. On success, the caller must
// remove the file.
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

// linkBlob hard-links the file behind src to path and makes it executable for its owner, which saves copying a new
// binary for its test start. It reports false if that fails, or if the file has extended attributes: a link keeps its
// security label and ACL, so it would not show whether a new file in that directory can start.
func linkBlob(src io.Reader, path string) bool {
	stored, ok := src.(interface{ Blocks() syscall.Conn }) // implemented by readers from an archive.Dir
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
	os.Remove(path) // if this fails, the copy reports the problem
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

// copyBlob copies src to a new executable file at path.
func copyBlob(src io.Reader, path string) error {
	dst, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o700)
	if err != nil {
		return err
	}
	_, err = io.Copy(dst, sched.Yielding(src))
	return errors.Join(err, dst.Close())
}
