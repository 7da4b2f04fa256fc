package swap

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/faultfs"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap/swaptest"
)

// A file that changes after its verification is not installed, whenever the change happens before the second half of a
// Commit.
func TestHalvesDetectChanges(t *testing.T) { eachAge(t, halvesDetectChanges) }

func halvesDetectChanges(t *testing.T, disk quick) {
	v1, v2 := swaptest.Release{"server": "v1"}, swaptest.Release{"server": "v2"}
	last := 1 // the last operation of the first half
	for n := 1; n <= last+1; n++ {
		in := install(t, v1)
		if _, err := in.open(t, disk).PrepareFiles(t.Context(), v2.Files(), v2.Open); err != nil {
			t.Fatal(err)
		}
		calls, when := 0, ""
		change := func(before string) {
			when = before
			next, later := filepath.Join(in.dir, ".server.upgrade"), time.Now().Add(time.Second)
			if err := errors.Join(os.WriteFile(next, []byte("xx"), 0o755), os.Chtimes(next, later, later)); err != nil {
				t.Error(err)
			}
		}
		in.open(t, &faultfs.FS{Under: disk, Before: func(o faultfs.Op) error {
			if calls = o.N; o.N == n && when == "" {
				change(o.String())
			}
			return nil
		}})
		half, err := Advance(in.exe, t.Context())
		if last = max(last, calls); when == "" {
			change("the second half")
		}
		if err == nil {
			err = half.Replace(t.Context())
		}
		if got := in.read(t, "server"); got != "v1" || !errors.Is(err, ErrChanged) {
			t.Errorf("changed before %s: %q is put in place (%v)", when, got, err)
		}
	}
	t.Log(last, "operations")
}
