package upgrade_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// simulateOlderLibrary makes the binaries of version on m behave like the first library release: they omit later
// fields, and keep no additional binaries.
func simulateOlderLibrary(m *Machine, version string) {
	edit := m.Edit
	m.Edit = func(c *Config) {
		if edit != nil {
			edit(c)
		}
		if c.Started.Identity.Version == version {
			c.Tracking = olderLibraryStore{c.Tracking, m, m.ExtraFiles()}
		}
	}
}

type olderLibraryStore struct {
	tracking.Store
	m    *Machine
	were []string // files next to the binary at its start
}

func (f olderLibraryStore) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	for _, name := range f.m.ExtraFiles() {
		if strings.HasPrefix(name, ".kvd.kept.") && !slices.Contains(f.were, name) {
			os.Remove(filepath.Join(filepath.Dir(f.m.Path), name))
		}
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(value, &fields); err != nil {
		return "", err
	}
	delete(fields, "ran")
	delete(fields, "keeps")
	value, err := json.Marshal(fields)
	if err != nil {
		return "", err
	}
	return f.Store.Swap(ctx, key, old, value)
}

// Rollback works with binaries of the first library release, both as the initial version and as one in between.
func TestRollbackPastOlderLibrary(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, version := range []string{"1.0.0", "1.1.0"} {
		InBubble(t, version, func(t *testing.T) {
			f := NewCluster(t, "m1", "m2", "m3")
			for id, m := range f.Machines {
				simulateOlderLibrary(m, version)
				f.At(id).Kill(ErrKilled)
			}
			time.Sleep(5 * time.Second)
			synctest.Wait()
			f.UpgradePartly("1.1.0")
			f.MustUpgrade("1.2.0")
			f.MustRollBackTo("1.0.0")
		})
	}
	InBubble(t, "all ran it", func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		for _, m := range f.Machines {
			simulateOlderLibrary(m, "1.1.0")
		}
		f.MustUpgrade("1.1.0")
		f.UpgradePartly("1.2.0")
		f.MustRollBackTo("1.1.0")
	})
}
