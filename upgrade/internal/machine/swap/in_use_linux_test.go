package swap

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// While another server runs the previous binary, a rollback installs a copy, so that the two servers do not share a
// file.
func TestExecutableRollbackWhileInUse(t *testing.T) {
	for _, used := range []bool{false, true} {
		in := install(t, v1)
		in.upgrade(t, v2)
		in.open(t, nil) // the server that runs now
		previous := filepath.Join(in.dir, ".server.previous")
		before, err := binfile.At(previous)
		if err != nil {
			t.Fatal(err)
		}
		defer before.Close()
		if used {
			lock, err := sysinfo.Hold(before)
			if err != nil {
				t.Fatal(err)
			}
			defer lock.Close()
		}
		p, err := in.exe.PrepareBack(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if err := in.exe.Commit(t.Context()); err != nil {
			t.Fatal(err)
		}
		now, err := os.Stat(filepath.Join(in.dir, "server"))
		if err != nil || in.read(t, "server") != v1["server"] {
			t.Fatalf("%s, %v", in.read(t, "server"), err)
		}
		if os.SameFile(before.Info, now) == used || used != strings.Contains(strings.Join(p.Notes, ""), "another server") {
			t.Errorf("in use: %v, the same file: %v, %q", used, os.SameFile(before.Info, now), p.Notes)
		}
	}
}
