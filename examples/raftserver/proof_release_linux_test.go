package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// firstVersion is linked into the binary. Later versions are made by patching its digits, which is much faster than
// building.
const firstVersion = "7.0.000"

func versionName(n int) string { return fmt.Sprintf("7.0.%03d", n) }

// faultPlaceholder is the placeholder for a fault name in the binary. It is long enough for any name, and trailing
// spaces are ignored.
const faultPlaceholder = "spoilt-in-this-way"

// release returns a copy of the built binary, patched to version n and the given fault.
func release(binary []byte, n int, way faults.Kind) []byte {
	made := bytes.ReplaceAll(binary, []byte(faultPlaceholder), fmt.Appendf(nil, "%-*s", len(faultPlaceholder), way))
	return bytes.ReplaceAll(made, []byte(firstVersion), []byte(versionName(n)))
}

// archive makes the release of version n.
func (f *fleet) archive(n int) []byte {
	f.t.Helper()
	next := release(f.binary, n, f.way)
	f.mu.Lock()
	f.digests[n] = string(archive.DigestOf(next))
	f.mu.Unlock()
	file := filepath.Join(f.d.Dir, "next")
	f.must(os.WriteFile(file, next, 0o755))
	var packed, signed bytes.Buffer
	_, err := archive.Pack(&packed, archive.PackConfig{
		Manifest: archive.Manifest{Product: product, Version: versionName(n), Counter: uint64(n + 1)}, Stored: true,
		Files: []archive.PackFile{{Name: "bin/" + runtime.GOOS + "/" + runtime.GOARCH + "/" + product, Path: file, Executable: true}},
	})
	f.must(err)
	f.must(archive.Sign(&signed, bytes.NewReader(packed.Bytes()), int64(packed.Len()), f.key, ""))
	return signed.Bytes()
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
