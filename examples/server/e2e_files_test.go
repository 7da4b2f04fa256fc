package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A trace is a snapshot of everything that an upload could change.
type trace struct {
	Stored    []string // files in the archive store
	Installed []string // files next to the binary
	Program   string   // digest of the binary
	Companion string
	Record    string // status in the record
	Version   string // running version
	PID       int
}

// trace looks at everything that an upload may touch.
func (k *kvd) trace() trace {
	k.t.Helper()
	i := k.info()
	return trace{
		Stored: filesIn(k.t, filepath.Join(k.data, "archives")), Installed: settled(namesIn(k.t, filepath.Dir(k.binary))),
		Program: digestOf(k.t, k.binary), Companion: digestOf(k.t, filepath.Join(filepath.Dir(k.binary), "kvctl")),
		Record: k.status().Status, Version: i.Version, PID: i.PID,
	}
}

// filesIn returns the files at any depth of dir.
func filesIn(t testing.TB, dir string) []string {
	t.Helper()
	var files []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			name, _ := filepath.Rel(dir, path)
			files = append(files, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// namesIn returns the names in dir, except for the journal, which always exists.
func namesIn(t testing.TB, dir string) []string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		if !isNote(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names
}

func digestOf(t testing.TB, path string) string {
	t.Helper()
	sum, err := show.FileDigest(path)
	if errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	if err != nil {
		t.Fatal(err)
	}
	return sum
}

// settled omits the files that are removed automatically after a run: obsolete rollback targets, and the journal's
// temporary file.
func settled(names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return strings.Contains(name, ".kept.") || isNextJournal(name) })
}

// isNextJournal reports whether name is a temporary file of the journal.
func isNextJournal(name string) bool { return strings.HasPrefix(name, "..kvd.upgrade.json.tmp-") }

// A server's arguments may contain a password. The next binary needs them, but they must never be written to disk.
func TestArgumentsAreNotWritten(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	k := startKVD(t, kvdConfig{})
	whole(t, k.upgrade("1.1.0", 2))
	journal, err := os.ReadFile(filepath.Join(filepath.Dir(k.binary), ".kvd.upgrade.json"))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(journal), `"args_sum"`) || strings.Contains(string(journal), "--data") {
		t.Errorf("the journal: %s", journal)
	}
}

// isNote reports whether name is one of the library's state files.
func isNote(name string) bool {
	observation := name == ".kvd.output" || name == ".kvd.upgrade.json.spare"
	return observation || name == ".kvd.upgrade.json" || name == ".kvd.data.json" || name == ".kv.log.copies.json"
}
