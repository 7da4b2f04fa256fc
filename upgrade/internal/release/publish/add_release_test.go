package publish

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

var signedManifest = archive.Manifest{Product: "kvd", Version: "1.2.0", Counter: 7}

// signedArchive returns an archive as pack writes it, signed with the key of f.
func signedArchive(t *testing.T, f *Folder) []byte {
	t.Helper()
	script := func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("#!/bin/sh\n")), nil }
	files := []archive.PackFile{{Name: "bin/linux/amd64/kvd", Open: script}}

	var packed, signed bytes.Buffer
	if _, err := archive.Pack(&packed, archive.PackConfig{Manifest: signedManifest, Files: files}); err != nil {
		t.Fatal(err)
	}
	if err := archive.Sign(&signed, bytes.NewReader(packed.Bytes()), int64(packed.Len()), f.c.Keys[0], ""); err != nil {
		t.Fatal(err)
	}
	return signed.Bytes()
}

// addArchive adds the archive given to f, and returns the published file.
func addArchive(t *testing.T, f *Folder, given []byte) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kvd.zip")
	if err := os.WriteFile(path, given, 0o600); err != nil {
		t.Fatal(err)
	}

	release, _, err := f.Add(t.Context(), Draft{Manifest: signedManifest, Archive: path, Servers: []string{"kvd"}})
	if err != nil {
		t.Fatal(err)
	}
	published, err := os.ReadFile(filepath.Join(f.c.Dir, release.Archives[0].Path))
	if err != nil {
		t.Fatal(err)
	}
	return published
}

func notesRepacking(f *Folder) bool {
	return slices.ContainsFunc(f.Notes, func(note string) bool { return strings.Contains(note, "repacked") })
}

func TestArchiveOfPackIsPublishedUnchanged(t *testing.T) {
	f := begin(t)
	signed := signedArchive(t, f)

	if !bytes.Equal(addArchive(t, f, signed), signed) || notesRepacking(f) {
		t.Errorf("the archive has changed; notes: %q", f.Notes)
	}
}

// Library version 0.7.0 refuses bytes after the end of a zip archive.
func TestOddArchiveIsRepacked(t *testing.T) {
	f := begin(t)
	signed := signedArchive(t, f)
	odd := append(bytes.Clone(signed), "more"...)

	if !bytes.Equal(addArchive(t, f, odd), signed) {
		t.Error("the published archive is not what pack and sign write")
	}
	if !notesRepacking(f) {
		t.Errorf("notes: %q, want one about the new digest", f.Notes)
	}
}

// A stored feed may list an archive of another tool. Publishing that again has no effect.
func TestListedArchiveKeepsItsDigest(t *testing.T) {
	f := begin(t)
	odd := append(signedArchive(t, f), "more"...)
	listed := feed.Archive{Path: "1.2.0/kvd-1.2.0-all.zip", SHA256: archive.DigestOf(odd).Hex(), Size: int64(len(odd))}
	f.Feed.Releases = []feed.Release{{Version: "1.2.0", Counter: 7, Archives: []feed.Archive{listed}}}

	if !bytes.Equal(addArchive(t, f, odd), odd) {
		t.Error("the archive has changed")
	}
}
