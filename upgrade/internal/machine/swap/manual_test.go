package swap

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/faultfs"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap/swaptest"
)

// A binary that is installed manually during Commit, at any point before the rename, stays in place with the old
// companions.
func TestExecutableCommitDetectsManualInstall(t *testing.T) { eachAge(t, commitDetectsManualInstall) }

func commitDetectsManualInstall(t *testing.T, disk quick) {
	v1, v2 := swaptest.Release{"server": "v1", "tool": "v1"}, swaptest.Release{"server": "v2", "tool": "v2"}
	prepared := func(fsys *faultfs.FS) *installation {
		in := install(t, v1)
		if _, err := in.open(t, disk).PrepareFiles(t.Context(), v2.Files(), v2.Open); err != nil {
			t.Fatal(err)
		}
		in.open(t, fsys)
		return in
	}
	last := 0 // the operation that renames the server's binary
	count := &faultfs.FS{Under: disk, Before: func(o faultfs.Op) error {
		if o.Name == "rename" {
			last = o.N
		}
		return nil
	}}
	if err := prepared(count).exe.Commit(t.Context()); err != nil || last == 0 {
		t.Fatal(last, err)
	}
	for n := 1; n < last; n++ {
		var in *installation
		when := ""
		in = prepared(&faultfs.FS{Under: disk, Before: func(o faultfs.Op) error {
			if o.N != n {
				return nil
			}
			when = o.String()
			hotfix := filepath.Join(in.dir, "hotfix")
			return errors.Join(os.WriteFile(hotfix, []byte("hotfix"), 0o755), os.Rename(hotfix, filepath.Join(in.dir, "server")))
		}})
		err := in.exe.Commit(t.Context())
		if got := in.read(t, "server"); got != "hotfix" || !errors.Is(err, ErrChanged) {
			t.Errorf("put there before %s: %s lies there (%v)", when, got, err)
		}
		if err := in.exe.Discard(t.Context()); err != nil {
			t.Error(err)
		}
		if got := in.read(t, "server") + "/" + in.read(t, "tool"); got != "hotfix/v1" {
			t.Errorf("put there before %s: %s in the end", when, got)
		}
	}
}
