package upgrade

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/proccaps"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// A binary is not blamed for missing capabilities on a file system that grants none.
func TestCapabilitiesOfProcess(t *testing.T) {
	now, err := proccaps.OfProcess()
	if err != nil {
		t.Fatal(err)
	}
	dir, nosuid := t.TempDir(), hosttest.Mount(t, "tmpfs", "tmpfs", unix.MS_NOSUID, "size=4k")
	for path, want := range map[string]capabilities.Set{dir: now.Bounding, nosuid: 0, filepath.Join(dir, "none"): 0} {
		if r := guard.PrivilegesOf(binfile.Program{Path: path}); r == nil || r.Permitted != now.Permitted || r.Attainable != want {
			t.Errorf("%s: %+v, want %q of %+v", path, r, want, now)
		}
	}
}
