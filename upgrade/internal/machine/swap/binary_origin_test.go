package swap

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A file that matches its stamp is not read, but a modified or replaced file is.
func TestPairOrigin(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "kvd")
	write := func(name, content string) binfile.Stamp {
		t.Helper()
		if err := os.WriteFile(name, []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
		info, err := durable.OS{}.Lstat(name)
		if err != nil {
			t.Fatal(err)
		}
		return binfile.StampOf(info)
	}
	j := Pair{Old: archive.DigestOf([]byte("old")), New: archive.DigestOf([]byte("new"))}
	j.OldFile = write(path+".old", "old")
	for name, c := range map[string]struct {
		put  func() error
		want Origin
		read bool
	}{
		"the new one, renamed":         {func() error { return os.Rename(path+".new", path) }, NewBinary, false},
		"the old one, by another name": {func() error { os.Remove(path); return os.Link(path+".old", path) }, OldBinary, false},
		"a copy of the old one":        {func() error { os.Remove(path); return os.WriteFile(path, []byte("old"), 0o755) }, OldBinary, true},
		"something else":               {func() error { os.Remove(path); return os.WriteFile(path, []byte("sth"), 0o755) }, Foreign, true},
	} {
		t.Run(name, func(t *testing.T) {
			j.NewFile = write(path+".new", "new")
			if err := c.put(); err != nil {
				t.Fatal(err)
			}
			wantOrigin(t, j, path, c.want, c.read)
		})
	}
	j.OldFile = write(path, "old")
	if err := os.WriteFile(path, []byte("odd"), 0o755); err != nil { // same inode and size
		t.Fatal(err)
	}
	if err := os.Chtimes(path, time.Time{}, j.OldFile.Written.Add(time.Nanosecond)); err != nil {
		t.Fatal(err)
	}
	wantOrigin(t, j, path, Foreign, true)
}

func wantOrigin(t *testing.T, j Pair, path string, want Origin, read bool) {
	t.Helper()
	info, err := durable.OS{}.Lstat(path)
	if err != nil {
		t.Fatal(err)
	}
	was := false
	w, err := j.Origin(info, func() (archive.Digest, error) {
		was = true
		b, err := os.ReadFile(path)
		return archive.DigestOf(b), err
	})
	if err != nil || w != want || was != read {
		t.Errorf("%v: it is %s, want %s; read %v", err, w, want, was)
	}
}
