package release

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
)

// A scratch is a temporary store for one check. It reads the archive in place and unpacks into dir.
type scratch struct {
	dir  string
	file *Archive
}

// path returns the temporary file for the unpacked content with digest d.
func (s *scratch) path(d archive.Digest) string {
	return filepath.Join(s.dir, strings.TrimPrefix(string(d), "sha256:"))
}

// Open returns the content with digest d, and its size: the archive being verified, or a file unpacked from it.
func (s *scratch) Open(_ context.Context, d archive.Digest) (io.ReadSeekCloser, int64, error) {
	if d == s.file.Digest {
		return sectionCloser{io.NewSectionReader(s.file, 0, s.file.Size)}, s.file.Size, nil
	}
	f, err := os.Open(s.path(d))
	if err != nil {
		return nil, 0, err
	}
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, 0, err
	}
	return f, info.Size(), nil
}

type sectionCloser struct{ *io.SectionReader }

func (sectionCloser) Close() error { return nil }

// Put stores a file unpacked from the archive in the temporary directory, and returns its digest, which must match want
// if that is set.
func (s *scratch) Put(ctx context.Context, want archive.Digest, r io.Reader) (_ archive.Digest, err error) {
	f, err := os.CreateTemp(s.dir, "put-*")
	if err != nil {
		return "", err
	}
	defer func() {
		if err != nil {
			f.Close()
			os.Remove(f.Name())
		}
	}()

	h := sha256.New()
	if _, err := io.Copy(cli.ContextWriter{Ctx: ctx, W: io.MultiWriter(f, h)}, r); err != nil {
		return "", err
	}
	d := archive.Digest("sha256:" + hex.EncodeToString(h.Sum(nil)))
	if want != "" && d != want {
		return "", fmt.Errorf("unpack %s: %w", want, archive.ErrDigest)
	}

	if err := f.Close(); err != nil {
		return "", err
	}
	return d, os.Rename(f.Name(), s.path(d))
}

func (s *scratch) Delete(_ context.Context, d archive.Digest) error {
	if err := os.Remove(s.path(d)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// List always fails. It only completes the store interface, since verifying an archive needs no listing.
func (s *scratch) List(context.Context) iter.Seq2[archive.Info, error] {
	return func(yield func(archive.Info, error) bool) {
		yield(archive.Info{}, fmt.Errorf("list what was unpacked: %w", errors.ErrUnsupported))
	}
}
