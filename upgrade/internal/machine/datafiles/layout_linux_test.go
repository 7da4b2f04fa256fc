package datafiles

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// overwrite is like put, but modifies the data in place.
func (s *site) overwrite(text string) {
	s.Helper()
	path := resolve(s.Path)
	names := map[string][]string{file: {""}, database: {"", "-wal"}, directory: {"/table", "/wal/1"}}[s.form]
	for _, name := range names {
		s.must(os.MkdirAll(filepath.Dir(path+name), 0o700))
		s.must(os.WriteFile(path+name, []byte(text), 0o600))
	}
}

// failAndRollBack lets a release corrupt the data, and then starts the previous version.
func (s *site) failAndRollBack() {
	s.Helper()
	s.overwrite("good")
	old := s.start("1", Start{})
	if need := old.Needs(); need.Obstacle != nil || need.Bytes == 0 {
		s.Errorf("the check finds %+v", need)
	}
	s.must(errors.Join(old.Announce(false), old.BeginTurn()))
	s.start("2", Start{UpgradedFrom: "1"})
	s.overwrite("bad")
	d := s.start("1", Start{PutBackFrom: "2"})
	aside := d.Status("1").Aside
	if got := get(s.T, resolve(s.Path)); got != "good" || len(aside) != 1 || get(s.T, aside[0].Path) != "bad" {
		s.Fatalf("the data are %q; put aside: %v", got, aside)
	}
	data, _ := sysinfo.MountOf(resolve(s.Path))
	if kept, _ := sysinfo.MountOf(aside[0].Path); s.form == directory && kept.Point != data.Point {
		s.Errorf("%s is not on the volume of the data, and goes with the container", aside[0].Path)
	}
	s.must(d.Forget())
	if left := d.Status("1"); len(left.Aside)+len(left.Copies) > 0 || exists(filepath.Join(s.Path, innerDir)) {
		s.Errorf("after the commit: %+v", left)
	}
}

func (s *site) mount(source, target, fstype string, flags uintptr) {
	s.Helper()
	err := unix.Mount(source, target, fstype, flags, "")
	hosttest.Needs(s.T, err == nil, "the right to mount")
	s.Cleanup(func() { unix.Unmount(target, unix.MNT_DETACH) })
}

func TestDataLocations(t *testing.T) {
	for name, c := range map[string]struct {
		form string
		lay  func(s *site)
	}{
		"behind a link":             {database, func(s *site) { s.must(os.Symlink(filepath.Join(s.TempDir(), "db"), s.Path)) }},
		"a directory behind a link": {directory, func(s *site) { s.must(os.Symlink(s.TempDir(), s.Path)) }},
		"a mount point": {directory, func(s *site) {
			s.must(os.Mkdir(s.Path, 0o700))
			s.mount("volume", s.Path, "tmpfs", 0)
		}},
		"a bind mount": {directory, func(s *site) {
			s.must(os.Mkdir(s.Path, 0o700))
			s.mount(s.TempDir(), s.Path, "", unix.MS_BIND)
		}},
		"with a mount point among them": {directory, func(s *site) {
			s.must(os.MkdirAll(s.Path+"/wal", 0o700))
			s.mount("volume", s.Path+"/wal", "tmpfs", 0)
		}},
		"a file that is a mount point": {database, func(s *site) {
			source := filepath.Join(s.TempDir(), "db")
			s.must(errors.Join(os.WriteFile(source, nil, 0o600), os.WriteFile(s.Path, nil, 0o600)))
			s.mount(source, s.Path, "", unix.MS_BIND)
		}},
		"below a parent that cannot be written": {directory, func(s *site) {
			s.must(os.Mkdir(s.Path, 0o700))
			s.unwritable(filepath.Dir(s.Path))
		}},
		"a file in such a directory": {file, func(s *site) {
			s.must(os.WriteFile(s.Path, nil, 0o600))
			s.unwritable(filepath.Dir(s.Path))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, c.form)
			s.binary = filepath.Join(t.TempDir(), "server")
			c.lay(s)
			before, err := os.Lstat(s.Path)
			s.must(err)
			s.failAndRollBack()
			if after, err := os.Lstat(s.Path); err != nil || !os.SameFile(before, after) {
				t.Errorf("something else lies at the path: %v", err)
			}
		})
	}
}

// unwritable denies the test's goroutine write access to dir, even as root.
func (s *site) unwritable(dir string) {
	s.must(os.Chmod(dir, 0o500))
	runtime.LockOSThread() // never unlocked, so the thread exits with the test
	s.Cleanup(func() { os.Chmod(dir, 0o700) })
	header, caps := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
	s.must(unix.Capset(&header, &caps[0]))
	if err := os.Mkdir(filepath.Join(dir, "x"), 0o700); !errors.Is(err, syscall.EACCES) {
		s.Fatalf("%s can be written: %v", dir, err)
	}
}

// The binary, its auxiliary files and the upgrade directory are excluded even if they are inside the data.
func TestBinaryInsideDataDirectory(t *testing.T) {
	s := newSite(t, directory)
	s.binary = filepath.Join(s.Path, "bin", "server")
	others := []string{"bin/server", "bin/.server.previous", "bin/..server.upgrade.json.tmp-0", "upgrades/record.json", "server.log"}
	write := func(text string) {
		for _, name := range others {
			hosttest.WriteFile(t, s.Path, name, text)
		}
	}
	write("before")
	s.overwrite("good")
	t.Chdir(s.Path)
	c := Config{Path: ".", Version: "1", Check: check, Skip: []string{"server.log"}, Logger: s.Logger}
	old := New(c, s.Path)
	s.must(old.Prepare(Start{Program: s.binary}))
	old.Exclude("upgrades") // as the engine does, long after the start
	s.must(old.Announce(false))
	s.start("2", Start{UpgradedFrom: "1"})
	s.overwrite("bad")
	write("after")
	s.must(New(c, s.Path).Prepare(Start{Program: s.binary, PutBackFrom: "2"}))
	if got := get(t, "."); got != "good" {
		t.Errorf("the working directory has %q", got)
	}
	for _, name := range others {
		if got := get(t, name); got != "after" {
			t.Errorf("%s is %q", name, got)
		}
		if found, _ := filepath.Glob(strings.ReplaceAll(s.Path, "[", `\[`) + ".*/" + name); len(found) > 0 {
			t.Errorf("there is %v", found)
		}
	}
}

// Obstacles to copying are detected while the server runs.
func TestNeedsFindsObstacles(t *testing.T) {
	s := newSite(t, directory)
	s.put("good")
	s.must(os.Chmod(s.Path+"/table", 0))
	s.unwritable(t.TempDir())
	if err := s.as("1").Needs().Obstacle; !errors.Is(err, syscall.EACCES) || !strings.Contains(err.Error(), "table") {
		t.Errorf("a file that cannot be read: %v", err)
	}
}

// The stored state supports paths that are not UTF-8, and does not apply to a copy of the installation.
func TestUnusualPaths(t *testing.T) {
	s := newSite(t, database)
	s.Path, s.binary = s.Path+" 100%41 b\xfcro", s.Path+"d\xfc"
	s.must(s.migrated().Announce(false))
	outside, err := Of(s.binary)
	s.must(err)
	s.must(errors.Join(outside.PlanRestore("2", "1"), outside.Restore()))
	s.wantKept("good a; aside.: bad b")

	moved := filepath.Join(t.TempDir(), "moved")
	s.must(os.Rename(filepath.Dir(s.binary), moved))
	if _, err := Of(filepath.Join(moved, filepath.Base(s.binary))); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("put-back would go to the data of another installation: %v", err)
	}
}

// The binary on trial may fill the disk before it dies.
func TestTakeBackOnAFullDisk(t *testing.T) {
	each(t, func(t *testing.T, form string) {
		s, disk := newSite(t, form), hosttest.Mount(t, "none", "tmpfs", 0, "size=256k")
		s.Path = filepath.Join(disk, "kv")
		s.put("good")
		s.upgrade(s.start("1", Start{}), "2", "bad")
		if err := os.WriteFile(filepath.Join(disk, "log"), make([]byte, 256<<10), 0o600); !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
		s.start("1", Start{PutBackFrom: "2"})
		s.wantKept("good; aside.: bad")
	})
}
