// Package swaptest provides fake releases for tests that install binaries without an archive.
package swaptest

import (
	"context"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
)

// A Release maps the base names of files to their content.
type Release map[string]string

// Files describes the files of r in the form that archive.Release.For returns.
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
