package swap

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/testsupport/faultfs"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

var first = binfile.VersionOf("1.0.0-rc/1", archive.DigestOf([]byte(v1["server"])))

// keptFirst returns an installation that was upgraded from v1 through v2 to v3, and keeps v1.
func keptFirst(t testing.TB, fsys durable.FS) *installation {
	t.Helper()
	in := running(t)
	in.open(t, fsys)
	in.upgrade(t, v2)
	if err := KeepVersion(in.exe, t.Context(), first, true); err != nil {
		t.Fatal(err)
	}
	in.upgrade(t, v3)
	return in
}

// A kept version survives swaps and can become the previous binary with its companions, whether they are linked or
// copied.
func TestKeepVersion(t *testing.T) {
	for name, fsys := range map[string]durable.FS{"links": quick{}, "copies": noLinks()} {
		t.Run(name, func(t *testing.T) {
			in := keptFirst(t, fsys)
			if all, err := binfile.Versions(in.exe.Program); err != nil || len(all) != 1 || all[0] != first {
				t.Fatalf("%+v, %v", all, err)
			}
			if d, err := DigestOfVersion(in.exe, t.Context(), first); err != nil || d != archive.DigestOf([]byte(v1["server"])) {
				t.Errorf("%s, %v", d, err)
			}
			if err := RecallVersion(in.exe, t.Context(), first); err != nil {
				t.Fatal(err)
			}
			if got := in.whole(t, name, both...); got != "v3/v3/v1/v1" || in.names(t) != ".server.previous .tool.previous server tool" {
				t.Errorf("%s: %s", got, in.names(t))
			}
			if err := RecallVersion(in.exe, t.Context(), first); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("again: %v", err)
			}
		})
	}
}

// Whichever step fails, either all files are kept or none, since a companion is useless without its binary.
func TestKeepVersionFaults(t *testing.T) {
	begin := func() *installation {
		in := running(t)
		in.open(t, quick{})
		in.upgrade(t, v2)
		return in
	}
	count := &faultfs.FS{Under: quick{}}
	if err := KeepVersion(begin().open(t, count), t.Context(), first, true); err != nil {
		t.Fatal(err)
	}
	for n := 1; n <= count.Count(); n++ {
		in := begin()
		before := in.names(t)
		f := &faultfs.FS{Under: quick{}, Before: faultfs.FailAt(n, syscall.EIO, false)}
		if err := KeepVersion(in.open(t, f), t.Context(), first, true); err == nil {
			t.Errorf("step %d fails, and nothing is said", n)
		}
		if got := in.names(t); got != before {
			t.Errorf("step %d fails, and there is %s", n, got)
		}
	}
}

// Whichever step fails, the installed files are unchanged, and the call can be repeated.
func TestRecallVersionFaults(t *testing.T) {
	count := &faultfs.FS{Under: quick{}}
	if err := RecallVersion(keptFirst(t, quick{}).open(t, count), t.Context(), first); err != nil {
		t.Fatal(err)
	}
	for n := 1; n <= count.Count(); n++ {
		in := keptFirst(t, quick{})
		f := &faultfs.FS{Under: quick{}, Before: faultfs.FailAt(n, syscall.EIO, true)}
		failed := RecallVersion(in.open(t, f), t.Context(), first)
		if err := RecallVersion(in.open(t, quick{}), t.Context(), first); err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("after %v: %v", failed, err)
		}
		if got := in.whole(t, "recalled", both...); got != "v3/v3/v1/v1" {
			t.Errorf("after %v: %s", failed, got)
		}
	}
}

// A different file under a versioned name is rejected.
func TestVersionChanged(t *testing.T) {
	in := keptFirst(t, quick{})
	path := binfile.VersionPath(in.exe.Program, first)
	if err := errors.Join(os.Remove(path), os.WriteFile(path, []byte("something else"), 0o755)); err != nil {
		t.Fatal(err)
	}
	if _, err := DigestOfVersion(in.exe, t.Context(), first); !errors.Is(err, ErrChanged) {
		t.Errorf("%v", err)
	}
}

// Unwanted versions are removed with their companions; other files stay.
func TestDropVersions(t *testing.T) {
	in := keptFirst(t, quick{})
	second := binfile.VersionOf("2", archive.DigestOf([]byte(v2["server"])))
	if err := KeepVersion(in.exe, t.Context(), second, true); err != nil {
		t.Fatal(err)
	}
	foreign := filepath.Join(in.dir, ".server.kept.by-hand")
	if err := os.WriteFile(foreign, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := DropVersions(in.exe, func(v binfile.Version) bool { return v == second }); err != nil {
		t.Fatal(err)
	}
	want := ".server.kept.2@" + filepath.Base(binfile.VersionPath(in.exe.Program, second))[len(".server.kept.2@"):]
	if got := in.names(t); got != want+" .server.kept.by-hand .server.previous .tool"+want[len(".server"):]+" .tool.previous server tool" {
		t.Errorf("left: %s", got)
	}
}
