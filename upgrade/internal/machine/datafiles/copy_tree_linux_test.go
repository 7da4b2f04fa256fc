package datafiles

import (
	"bytes"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A copy preserves permissions, times, links and holes, and omits sockets.
func TestCopyPreservesMetadata(t *testing.T) {
	from, to := filepath.Join(t.TempDir(), "db"), filepath.Join(t.TempDir(), "copy")
	table, then := filepath.Join(from, "table"), time.Now().Add(-time.Hour).Truncate(time.Second)
	if err := os.Mkdir(from, 0o750); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(table, os.O_CREATE|os.O_RDWR, 0o640)
	if err != nil {
		t.Fatal(err)
	}
	const size = 1 << 30
	for at, text := range map[int64]string{0: "head", 300 << 20: "middle"} {
		if _, err := f.WriteAt([]byte(text), at); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.Truncate(size); err != nil {
		t.Fatal(err)
	}
	f.Close()
	if err := os.Chtimes(table, then, then); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("table", filepath.Join(from, "current")); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mkfifo(filepath.Join(from, "pipe"), 0o600); err != nil {
		t.Fatal(err)
	}
	worked := 0
	if err := (layout{path: from, progress: func() { worked++ }}).copy(to, from); err != nil {
		t.Fatal(err)
	}
	if worked == 0 {
		t.Error("nobody hears that the start goes on")
	}
	info, err := os.Stat(filepath.Join(to, "table"))
	if err != nil || info.Size() != size || info.Mode() != 0o640 || !info.ModTime().Equal(then) {
		t.Errorf("%v, %v", info, err)
	}
	if on := info.Sys().(*syscall.Stat_t).Blocks * 512; on > 1<<20 {
		t.Errorf("the copy of a file with holes takes %d bytes", on)
	}
	g, err := os.Open(filepath.Join(to, "current"))
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	got := make([]byte, 6)
	if _, err := g.ReadAt(got, 300<<20); err != nil || !bytes.Equal(got, []byte("middle")) {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := os.Lstat(filepath.Join(to, "pipe")); !os.IsNotExist(err) {
		t.Errorf("a pipe was copied: %v", err)
	}
}
