package archive_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
)

// A cleaner of old files removes the directories of a store that are empty.
func TestDirAfterACleaner(t *testing.T) {
	d, err := archive.OpenDir(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"tmp", "sha256"} {
		if err := os.Remove(filepath.Join(d.Path(), name)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := d.Put(t.Context(), "", strings.NewReader("release")); err != nil {
		t.Error(err)
	}
}
