package upgradecmd

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/secret"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/release"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// An archiveFile is an archive on this machine that an archiveOpener has opened.
type archiveFile struct {
	*release.Archive
	name     string // as it was given
	replaces string // ID of the staged, unstarted run that this archive replaces
}

// An archiveOpener opens the archive name. admit, if not nil, may refuse the file by its size before it is read.
type archiveOpener func(ctx context.Context, name string, admit func(size int64) error) (*release.Archive, error)

// openArchive is an archiveOpener that scans and hashes the archive, so that an invalid file is never uploaded.
func (s *session) openArchive(ctx context.Context, name string,
	admit func(size int64) error) (*release.Archive, error) {
	file, err := s.openHead(ctx, name, admit)
	if err != nil {
		return nil, err
	}

	hash := sha256.New()
	if _, err := io.Copy(cli.ContextWriter{Ctx: ctx, W: hash}, io.NewSectionReader(file, 0, file.Size)); err != nil {
		file.Close()
		return nil, fmt.Errorf("read the archive %s: %w", shownName(name), err)
	}
	file.Digest = archive.Digest("sha256:" + hex.EncodeToString(hash.Sum(nil)))
	return file, nil
}

// openHead is an archiveOpener that only scans the archive. It leaves the digest empty, which would take a read of the
// whole file.
func (s *session) openHead(ctx context.Context, name string,
	admit func(size int64) error) (_ *release.Archive, err error) {
	s.onInterrupt("Nothing was changed.")

	// A URL or standard input is copied to a temporary file first.
	path := name
	if cli.IsStream(name) {
		path, err = s.spool(ctx, name, admit)
		if err != nil {
			return nil, err
		}
		defer os.Remove(path) // the open file stays readable
	}

	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("open the archive: %w", err)
	}
	defer func() {
		if err != nil {
			file.Close()
		}
	}()

	size, err := admittedArchiveSize(file, name, admit)
	if err != nil {
		return nil, err
	}

	s.reporter.Doing("reading " + term.Clean(filepath.Base(shownName(name))))
	head, err := archive.ReadHead(file, size)
	if err != nil {
		return nil, fmt.Errorf("read the archive %s: %w", shownName(name), err)
	}
	return &release.Archive{File: file, Size: size, Head: head}, nil
}

// shownName returns the name of an archive as messages show it.
func shownName(name string) string {
	if cli.IsStream(name) {
		return withoutURLCredentials(name)
	}
	return name
}

// withoutURLCredentials hides the user of url and removes its query, because both may hold credentials.
func withoutURLCredentials(url string) string {
	shown, _, _ := strings.Cut(secret.HideUsers(url), "?")
	return shown
}

// admittedArchiveSize returns the size of file, the archive name. It fails unless file is a regular file whose size
// admit accepts. A nil admit accepts any size.
func admittedArchiveSize(file *os.File, name string, admit func(size int64) error) (int64, error) {
	info, err := file.Stat()
	if err != nil {
		return 0, fmt.Errorf("open the archive: %w", err)
	}
	if !info.Mode().IsRegular() {
		return 0, fmt.Errorf("open the archive %s: it is not a regular file: %w", name, fs.ErrInvalid)
	}
	if admit != nil {
		if err := admit(info.Size()); err != nil {
			return 0, err
		}
	}
	return info.Size(), nil
}
