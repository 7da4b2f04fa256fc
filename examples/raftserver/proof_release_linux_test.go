package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// firstVersion is versionName(0).
const firstVersion = "7.0.000"

func versionName(n int) string { return fmt.Sprintf("7.0.%03d", n) }

// writeRelease writes the binary of version n with the given fault, and returns its digest.
func writeRelease(t testing.TB, path string, n int, way faults.Kind) (digest string) {
	t.Helper()
	builds.Write(t, path, versionName(n), "main.spoilt="+string(way))
	digest, err := show.FileDigest(path)
	if err != nil {
		t.Fatal(err)
	}
	return digest
}

// archive makes the release of version n.
func (f *fleet) archive(n int) []byte {
	f.t.Helper()
	file := filepath.Join(f.d.Dir, "next")
	writeRelease(f.t, file, n, f.way)
	if f.truncated {
		f.must(os.Truncate(file, 8192))
	}
	digest, err := show.FileDigest(file)
	f.must(err)
	f.mu.Lock()
	f.digests[n] = digest
	f.mu.Unlock()

	member := path.Join("bin", runtime.GOOS, runtime.GOARCH, product)
	signed, err := servertest.Pack(archive.PackConfig{
		Manifest: archive.Manifest{Product: product, Version: versionName(n), Counter: uint64(n + 1)},
		Files:    []archive.PackFile{{Name: member, Path: file, Executable: true}},
		Stored:   true,
	}, f.key)
	f.must(err)
	return signed
}

// stage makes the next version and stages it at a member.
func (f *fleet) stage() {
	f.t.Helper()
	f.breakpoints.begin()
	f.next++
	next := f.archive(f.next)
	f.allow(true)
	if err := f.retry(func(ctx context.Context) error {
		_, err := f.client().Stage(ctx, bytes.NewReader(next), int64(len(next)), httpapi.UploadOptions{})
		return err
	}); err != nil {
		f.t.Fatalf("stage: %v\n%s", err, f.story())
	}
	f.logf("staged %s", versionName(f.next))
}

func (f *fleet) start() {
	f.t.Helper()
	ctx, cancel := f.ctx()
	defer cancel()
	if _, err := f.client().Run(ctx, upgrade.StartOptions{}); err != nil {
		f.t.Fatalf("start: %v\n%s", err, f.story())
	}
	f.logf("started")
}
