package committest

import (
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// The ci tier runs this test before those that start servers, so that they find the released commits compiled.
func TestReleasedCommitsCompile(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	dir := t.TempDir()
	for _, commit := range []string{TooOld, Oldest} {
		Build(t, dir, commit, "examples/server")
		Build(t, dir, commit, "examples/raftserver")
	}
	Build(t, dir, First, "examples/server")
	Build(t, dir, FirstFleet, "examples/fleet")
	Build(t, dir, Oldest, "examples/fleet")
}

// All callers get the same binary, built from the requested commit.
func TestBuild(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	requireCommit(t, First)
	dir := t.TempDir()
	var made [3]os.FileInfo
	var asking sync.WaitGroup
	for i := range made {
		asking.Go(func() {
			binary, err := build(dir, First, "examples/server/kvctl", nil, []string{"main.version=0.1.2"})
			if err == nil {
				made[i], err = os.Stat(binary)
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	asking.Wait()
	if t.Failed() {
		return
	}
	for _, info := range made {
		if !os.SameFile(info, made[0]) || !info.ModTime().Equal(made[0].ModTime()) {
			t.Errorf("there are %v and %v", info, made[0])
		}
	}
	out, err := exec.Command(Build(t, dir, First, "examples/server/kvctl", "main.version=0.1.2"), "version").Output()
	if err != nil || strings.TrimSpace(string(out)) != "0.1.2" {
		t.Errorf("it says %q, %v", out, err)
	}
}
