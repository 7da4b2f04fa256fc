package rule

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

func TestBaselinesAcrossVersions(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	committest.Since(t, committest.Fifth, func(t *testing.T, commit string) {
		run := func(name string, args ...string) string {
			out, err := exec.Command(name, args...).CombinedOutput()
			if err != nil {
				t.Fatalf("%s: %v\n%s", name, err, out)
			}
			return string(out)
		}
		released := committest.BuildWith(t, t.TempDir(), commit, "testdata/judge.go")
		current := filepath.Join(t.TempDir(), "current")
		run("go", "build", "-o", current, "testdata/judge.go")
		for writer, reader := range map[string]string{released: current, current: released} {
			if got := run(reader, run(writer)); got != "kept degraded failed" {
				t.Errorf("the verdicts of %s: %s", reader, got)
			}
		}
	})
}
