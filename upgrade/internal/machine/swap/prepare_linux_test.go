package swap

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap/swaptest"
)

// openCounter counts how often one file is opened.
type openCounter struct {
	durable.OS
	path  string
	opens int
}

func (c *openCounter) Open(path string) (durable.File, error) {
	if path == c.path {
		c.opens++
	}
	return c.OS.Open(path)
}

// However fast the disk is, Commit rereads a large binary only if it was touched.
func TestLargeBinaryIsHashedOnce(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	large := swaptest.Release{"server": strings.Repeat("2", slowToRead)}
	for _, touched := range []bool{false, true} {
		in := install(t, swaptest.Release{"server": "v1"})
		if _, err := in.exe.PrepareFiles(t.Context(), large.Files(), large.Open); err != nil {
			t.Fatal(err)
		}
		next := &openCounter{path: filepath.Join(in.dir, ".server.upgrade")}
		var want error
		if touched {
			want = ErrChanged
			if err := os.WriteFile(next.path, make([]byte, slowToRead), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		if err := in.open(t, next).Commit(t.Context()); !errors.Is(err, want) || (next.opens > 0) != touched {
			t.Errorf("touched %v: Commit has opened it %d times: %v", touched, next.opens, err)
		}
	}
}
