package swap

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap/swaptest"
)

// An installation is a directory with a server and a tool beside it.
type installation struct {
	dir  string
	exe  *Executable
	caps *fakeCopier
}

// fakeCopier stores capabilities in an attribute that needs no privileges. It writes through the FS, so that tests see
// the order of operations.
type fakeCopier struct {
	fs  durable.FS
	err error
}

const fakeCaps = hosttest.Attribute

func (c *fakeCopier) Copy(_ context.Context, dst, src string) error {
	if c.err != nil {
		return c.err
	}
	s, err := c.fs.Open(src)
	if err != nil {
		return err
	}
	defer s.Close()
	d, err := c.fs.Open(dst)
	if err != nil {
		return err
	}
	defer d.Close()
	attrs, err := s.Xattrs()
	if err != nil || attrs[fakeCaps] == nil {
		return err
	}
	have, err := d.Xattrs()
	if err != nil || bytes.Equal(have[fakeCaps], attrs[fakeCaps]) {
		return err
	}
	return d.SetXattr(fakeCaps, attrs[fakeCaps])
}

func (c *fakeCopier) Check(context.Context, string, string) error { return nil }

func install(t testing.TB, files swaptest.Release) *installation {
	t.Helper()
	in := &installation{dir: hosttest.FastDir(t)}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(in.dir, name), []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	in.open(t, nil)
	return in
}

// open makes a new Executable, as a new process would.
func (in *installation) open(t testing.TB, fs durable.FS) *Executable {
	t.Helper()
	if fs == nil {
		fs = durable.OS{}
	}
	p, err := binfile.At(filepath.Join(in.dir, "server"))
	if err != nil {
		t.Fatal(err)
	}
	in.caps = &fakeCopier{fs: fs}
	in.exe = &Executable{Program: p, Companions: []string{"tool"}, Copier: in.caps, fs: fs}
	return in.exe
}

func (in *installation) read(t testing.TB, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(in.dir, name))
	if err != nil {
		return "(" + err.Error() + ")"
	}
	return string(b)
}

// names lists the files in the directory.
func (in *installation) names(t testing.TB) string {
	t.Helper()
	entries, err := os.ReadDir(in.dir)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return strings.Join(names, " ")
}

func (in *installation) upgrade(t testing.TB, r swaptest.Release) Prepared {
	t.Helper()
	p, err := in.exe.PrepareFiles(t.Context(), r.Files(), r.Open)
	if err != nil {
		t.Fatal(err)
	}
	if err := in.exe.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	return p
}

// quick is a file system that waits neither for the disk nor for binfile.Settle. It shifts ctimes, so that the sequence
// of operations does not depend on the speed of the machine.
type quick struct {
	durable.OS
	settled bool // every change is old enough for a stamp; otherwise none is, and Commit reads the files again
}

type quickFile struct {
	durable.File
	fs quick
}

func (quick) SyncDir(string) error { return nil }
func (quickFile) Sync() error      { return nil }

func (q quick) Create(path string) (durable.File, error) {
	f, err := q.OS.Create(path)
	if err != nil {
		return nil, err
	}
	return quickFile{f, q}, nil
}

func (q quick) Lstat(path string) (durable.Info, error) { return q.shifted(q.OS.Lstat(path)) }
func (f quickFile) Stat() (durable.Info, error)         { return f.fs.shifted(f.File.Stat()) }

func (q quick) shifted(info durable.Info, err error) (durable.Info, error) {
	shift := time.Hour
	if q.settled {
		shift = -shift
	}
	if !info.Changed.IsZero() {
		info.Changed = info.Changed.Add(shift)
	}
	return info, err
}

// eachAge runs a test with prepared files that Commit must read again, and with files whose stamps are enough.
func eachAge(t *testing.T, test func(*testing.T, quick)) {
	t.Run("recent", func(t *testing.T) { test(t, quick{}) })
	t.Run("settled", func(t *testing.T) { test(t, quick{settled: true}) })
}
