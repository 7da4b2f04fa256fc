package datafiles

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
)

// openAs creates a file with the given content, and keeps it open with flag until the test ends.
func openAs(t *testing.T, path, content string, flag int) *os.File {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.OpenFile(path, flag, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	return file
}

// sqliteContent returns the content of a database that SQLite has made.
func sqliteContent(t *testing.T) string {
	t.Helper()
	hosttest.Tool(t, "sqlite3")
	path := filepath.Join(t.TempDir(), "made")
	if out, err := exec.Command("sqlite3", path, "create table t(c)").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func TestFinderGoesByHeaderAndMode(t *testing.T) {
	content := sqliteContent(t)
	tests := []struct {
		name, content string
		flag          int
		replicated    bool
		want          bool
	}{
		{name: "without-extension", content: content, flag: os.O_RDWR, want: true},
		{name: "read-only.db", content: content, flag: os.O_RDONLY},
		{name: "text.db", content: strings.Repeat("not a database", 1000), flag: os.O_RDWR},
		{name: "empty.db", flag: os.O_RDWR},
		{name: "raft.db", content: content, flag: os.O_RDWR, replicated: true},
		{name: "raft-trips.db", content: content, flag: os.O_RDWR, want: true},
	}
	for _, test := range tests {
		path := filepath.Join(resolve(t.TempDir()), test.name)
		openAs(t, path, test.content, test.flag)

		var finder Finder
		finder.Scan()

		if got := slices.Contains(finder.Databases(test.replicated), path); got != test.want {
			t.Errorf("%s: found = %v, want %v", test.name, got, test.want)
		}
	}
}

func TestFinderRemembersAClosedDatabase(t *testing.T) {
	path := filepath.Join(resolve(t.TempDir()), "db")
	file := openAs(t, path, sqliteContent(t), os.O_RDWR)
	var finder Finder
	finder.Scan()

	file.Close()
	finder.Scan()
	if !slices.Contains(finder.Databases(false), path) {
		t.Error("the database is forgotten once it is closed")
	}

	os.Remove(path)
	if slices.Contains(finder.Databases(false), path) {
		t.Error("the database is still listed after its removal")
	}
}

// Closing any descriptor of a file drops the POSIX locks that the process holds on it.
func TestLookingAtADatabaseKeepsItsLocks(t *testing.T) {
	path := filepath.Join(resolve(t.TempDir()), "db")
	file := openAs(t, path, sqliteContent(t), os.O_RDWR)
	if err := unix.FcntlFlock(file.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}); err != nil {
		t.Fatal(err)
	}

	new(Finder).Scan()
	set := Detected(Config{Path: path, Version: "1"}, "", false)
	set.OpenDatabase()
	set.Needs()
	set.Status("1")
	if err := set.BeginTurn(); err != nil {
		t.Fatal(err)
	}

	// A lock of an open file description conflicts even with a POSIX lock of the same process.
	other := unix.Flock_t{Type: unix.F_WRLCK}
	if err := unix.FcntlFlock(file.Fd(), unix.F_OFD_GETLK, &other); err != nil || other.Type == unix.F_UNLCK {
		t.Errorf("the lock is gone: %v", err)
	}
}
