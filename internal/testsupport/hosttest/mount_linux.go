package hosttest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// Mount mounts a file system on a temporary directory until the end of the test, and returns the directory.
func Mount(t testing.TB, source, fstype string, flags uintptr, data string) string {
	t.Helper()
	Needs(t, os.Geteuid() == 0, "root")
	dir := t.TempDir()
	if err := unix.Mount(source, dir, fstype, flags, data); err != nil {
		Needs(t, false, "to mount "+fstype+": "+err.Error())
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// SharingDisk mounts a new XFS file system, whose files can share blocks. It returns the directory, and a function that
// syncs and then returns the free space in bytes.
func SharingDisk(t testing.TB) (dir string, free func() int64) {
	t.Helper()
	Needs(t, os.Geteuid() == 0, "root")
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	if err := os.WriteFile(image, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(image, 512<<20); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(Tool(t, "mkfs.xfs"), "-q", image).CombinedOutput(); err != nil {
		t.Fatalf("mkfs.xfs: %v: %s", err, out)
	}
	out, err := exec.Command(Tool(t, "mount"), "-o", "loop", image, dir).CombinedOutput()
	Needs(t, err == nil, "a kernel that mounts XFS: "+string(out))
	t.Cleanup(func() { unix.Unmount(dir, unix.MNT_DETACH) })
	return dir, func() int64 {
		t.Helper()
		unix.Sync()
		var s unix.Statfs_t
		if err := unix.Statfs(dir, &s); err != nil {
			t.Fatal(err)
		}
		return int64(s.Bfree) * int64(s.Bsize)
	}
}
