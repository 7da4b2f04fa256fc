package durable

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

const serverUser = 65534

func ownerOf(t *testing.T, path string) int {
	t.Helper()
	info, err := os.Lstat(path)
	if err != nil {
		t.Fatal(err)
	}
	return int(info.Sys().(*syscall.Stat_t).Uid)
}

// usersDir returns a directory of serverUser.
func usersDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if os.Geteuid() != 0 || !opensAnyFile() || os.Chown(dir, serverUser, serverUser) != nil {
		if os.Getenv("LEADERLAST_NOSKIP") != "" {
			t.Fatal("this test needs root")
		}
		t.Skip("this test needs root")
	}
	return dir
}

func mustAll(t *testing.T, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestRootLeavesFilesToTheServersUser(t *testing.T) {
	dir := usersDir(t)
	nested := filepath.Join(dir, "upgrades", "feed")
	inRootsDir := filepath.Join(t.TempDir(), "journal")
	mustAll(t,
		MkdirAll(nested),
		WriteFile(filepath.Join(nested, "state"), []byte("new"), 0o600),
		os.WriteFile(inRootsDir, []byte("old"), 0o600),
		os.Chown(inRootsDir, serverUser, serverUser),
		WriteFile(inRootsDir, []byte("new"), 0o600),
	)

	for _, path := range []string{filepath.Dir(nested), nested, filepath.Join(nested, "state"), inRootsDir} {
		if owner := ownerOf(t, path); owner != serverUser {
			t.Errorf("%s belongs to %d", path, owner)
		}
	}
}

// The directory's owner may have replaced what root has created.
func TestDisownGivesAwayNothingElse(t *testing.T) {
	dir := usersDir(t)
	in := func(name string) string { return filepath.Join(dir, name) }
	elsewhere := filepath.Join(t.TempDir(), "empty")
	mustAll(t,
		os.WriteFile(elsewhere, nil, 0o600),
		os.Symlink(elsewhere, in("symbolic link")),
		os.Link(elsewhere, in("hard link")),
		os.WriteFile(in("file with content"), []byte("secret"), 0o600),
		os.MkdirAll(in("directory with content/child"), 0o700),
		unix.Mkfifo(in("fifo"), 0o600),
	)

	for _, name := range []string{"symbolic link", "hard link", "file with content", "directory with content", "fifo"} {
		Disown(in(name))
		if ownerOf(t, in(name)) != 0 || ownerOf(t, elsewhere) != 0 {
			t.Errorf("a %s was given away", name)
		}
	}
}
