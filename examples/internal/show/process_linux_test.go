package show

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
)

func TestCleanupWaitsForTheServerAndItsChildren(t *testing.T) {
	hosttest.Tool(t, "pgrep")
	tmp := t.TempDir()
	dir := filepath.Join(tmp, "my demo")
	const server = `(mkdir -p "$0/journal"; while kill -0 $$; do sleep 0.05; done; sleep 0.3; mv "$0/journal" "$0/..") & wait`
	p, err := Start(exec.Command("/bin/sh", "-c", server, dir), filepath.Join(tmp, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer p.Kill()
	err = p.Await(t.Context(), time.Minute, func(context.Context) error { _, err := os.Stat(dir); return err })
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("sh", "-ec", CleanupCommands(dir, strconv.Itoa(p.PID))).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if _, err := os.Stat(filepath.Join(tmp, "journal")); err != nil {
		t.Errorf("the child had not finished: %v", err)
	}
	if _, err := os.Stat(dir); err == nil {
		t.Error("the directory is left")
	}
}
