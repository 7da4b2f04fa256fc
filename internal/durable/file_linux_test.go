package durable

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"syscall"
	"testing"
	"time"
)

// A replaced file stays open until free is called.
func TestFreeLater(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a garbage collection would also close the file
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "journal")
	lives := func() bool {
		descriptors, _ := filepath.Glob("/proc/self/fd/*")
		for _, fd := range descriptors {
			if to, _ := os.Readlink(fd); to == path+" (deleted)" {
				return true
			}
		}
		return false
	}
	for _, there := range []bool{false, true} {
		free := FreeLater(path)
		if err := WriteFile(path, []byte("next"), 0o600); err != nil {
			t.Fatal(err)
		}
		if lives() != there {
			t.Fatalf("a replaced file lives: %v, want %v", !there, there)
		}
		free()
	}
	for begun := time.Now(); lives(); time.Sleep(time.Millisecond) {
		if time.Since(begun) > time.Minute {
			t.Fatal("the replaced file is never freed")
		}
	}
}

// Syncing after a rename needs no new descriptor, since clients may have used up all of them.
func TestRenameSyncedWithoutDescriptors(t *testing.T) {
	dir := t.TempDir()
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	takeAll := func(_, _ string) error {
		return syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max})
	}
	if err := renameSynced(takeAll, filepath.Join(dir, "a"), filepath.Join(dir, "b")); err != nil {
		t.Error(err)
	}
}
