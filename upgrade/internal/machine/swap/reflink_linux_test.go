package swap

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// If the file system can share blocks, the new binary shares them with the store, and is still verified.
func TestPrepareSharesBlocks(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	disk, free := hosttest.SharingDisk(t)
	const size = 64<<20 + 123 // not whole blocks
	data := make([]byte, size)
	rand.Read(data)
	store, err := archive.OpenDir(filepath.Join(disk, "archives"))
	if err != nil {
		t.Fatal(err)
	}
	d, err := store.Put(t.Context(), "", bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(disk, "server")
	if err := os.WriteFile(path, []byte("old"), 0o755); err != nil {
		t.Fatal(err)
	}
	p, err := binfile.At(path)
	if err != nil {
		t.Fatal(err)
	}
	e := &Executable{Program: p}
	open := func(digest archive.Digest) openFunc {
		return func(ctx context.Context, _ string) (io.ReadSeekCloser, int64, error) { return store.Open(ctx, digest) }
	}
	before := free()
	if _, err := e.PrepareFiles(t.Context(), map[string]archive.File{"server": {Name: "server", Size: size, Digest: d}}, open(d)); err != nil {
		t.Fatal(err)
	}
	if took := before - free(); took > size/8 {
		t.Errorf("a program of %d bytes takes %d more", size, took)
	}
	if err := e.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, data) {
		t.Errorf("%d bytes are in place, %v", len(got), err)
	}
	other := map[string]archive.File{"server": {Name: "server", Size: size, Digest: archive.DigestOf([]byte("other"))}}
	if _, err := e.PrepareFiles(t.Context(), other, open(d)); !errors.Is(err, archive.ErrDigest) {
		t.Errorf("other bytes than announced: %v", err)
	}
}
