package rule

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// Each program records a baseline, by which the other judges a good release, one with empty bodies, and one that fails.
func TestBaselinesAcrossVersions(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	run := func(name string, args ...string) string {
		out, err := exec.Command(name, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", name, err, out)
		}
		return string(out)
	}

	released := committest.BuildWith(t, t.TempDir(), committest.Oldest, "testdata/judge.go")
	current := filepath.Join(t.TempDir(), "current")
	run("go", "build", "-o", current, "testdata/judge.go")

	const want = "kept degraded failed"
	if got := run(current, run(released)); got != want {
		t.Errorf("the current version judges %q by the released one's baseline, want %q", got, want)
	}
	if got := run(released, run(current)); got != want {
		t.Errorf("the released version judges %q by the current one's baseline, want %q", got, want)
	}
}
