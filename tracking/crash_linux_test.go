package tracking_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/crashtest"
	"github.com/leaderlast/leaderlast/tracking"
)

// After a power failure at any point, a File is intact and writable. It has every swap that had returned, and perhaps
// the one in progress.
func TestFileCrashes(t *testing.T) {
	const swaps = 4
	log := crashtest.Trace(t, func(dir string) error {
		f, err := tracking.NewFile(filepath.Join(dir, "record.json"))
		if err != nil {
			return err
		}
		rev := tracking.Revision("")
		for i := range swaps {
			if rev, err = f.Swap(t.Context(), "run", rev, fmt.Append(nil, i+1)); err != nil {
				return err
			}
		}
		return f.Close()
	})
	states, last := 0, 0
	for state := range log.Crashes() {
		states++
		dir := t.TempDir()
		if _, err := state.Mount(dir); err != nil {
			t.Fatal(err)
		}
		f, err := tracking.NewFile(filepath.Join(dir, "record.json"))
		if err != nil {
			t.Fatalf("%v\n%s", err, state)
		}
		value, rev, err := f.Load(t.Context(), "run")
		n := 0
		fmt.Sscan(string(value), &n)
		if err != nil || n+1 < last || state.Final && n != swaps {
			t.Fatalf("after swap %d there is %q, %v\n%s", last, value, err, state)
		}
		last = max(last, n)
		if _, err := f.Swap(t.Context(), "run", rev, []byte("again")); err != nil {
			t.Error(err)
		}
		if err := f.Close(); err != nil {
			t.Error(err)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) != 2 { // with the lock
			t.Errorf("left: %v, %v", left, err)
		}
		os.RemoveAll(dir)
	}
	t.Log(states, "states")
}
