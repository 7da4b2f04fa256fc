package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// Every application pays for growth of the library. The size also depends on the version of Go,
// so the quick tier does not check it.
func TestSize(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const limit = 21_100_000 // stated in docs/reference/measurements.md
	path := filepath.Join(t.TempDir(), "hello")
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags", "-s -w", "-o", path, ".")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("the stripped binary has %d bytes", info.Size())
	if info.Size() > limit {
		t.Errorf("the limit is %d bytes: link less, or raise it and update the README and docs/reference/measurements.md", limit)
	}
}
