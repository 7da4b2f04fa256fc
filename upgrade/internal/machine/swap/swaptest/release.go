// Package swaptest has releases for tests that install programs without an archive.
package swaptest

import (
	"context"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
)

// A Release has files by base name.
type Release map[string]string

// Files are those of a platform, as archive.Release.For returns them.
func (r Release) Files() map[string]archive.File {
	files := make(map[string]archive.File)
	for name, content := range r {
		files[name] = archive.File{Name: "bin/any/" + name, Digest: archive.DigestOf([]byte(content)), Size: int64(len(content))}
	}
	return files
}

// Open opens one of Files, as archive.Verified.Open does.
func (r Release) Open(_ context.Context, name string) (io.ReadSeekCloser, int64, error) {
	content, ok := r[filepath.Base(name)]
	if !ok {
		return nil, 0, fs.ErrNotExist
	}
	return seekCloser{strings.NewReader(content)}, int64(len(content)), nil
}

type seekCloser struct{ io.ReadSeeker }

func (seekCloser) Close() error { return nil }
