// Package hosttest checks and provides what tests require of the machine: tools, privileges and file system features.
package hosttest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/internal/durable"
)

// Needs skips the test unless ok is true, or fails it if LEADERLAST_NOSKIP is set. what names the requirement.
func Needs(t testing.TB, ok bool, what string) {
	t.Helper()
	if ok {
		return
	}
	if os.Getenv("LEADERLAST_NOSKIP") != "" {
		t.Fatal("needs " + what)
	}
	t.Skip("needs " + what)
}

// Tool returns the path of the named executable. If it is not on the PATH, Tool skips the test as [Needs] does.
func Tool(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	Needs(t, err == nil, "the program "+name)
	return path
}

// Setcap sets file capabilities on path. It requires root.
func Setcap(t testing.TB, caps, path string) {
	t.Helper()
	Needs(t, os.Geteuid() == 0, "root, for setcap")
	tool, err := exec.LookPath("setcap")
	if err != nil {
		tool = "/usr/sbin/setcap"
	}
	_, err = os.Stat(tool)
	Needs(t, err == nil, "setcap")
	if out, err := exec.Command(tool, caps, path).CombinedOutput(); err != nil {
		t.Fatalf("setcap %s %s: %v: %s", caps, path, err, out)
	}
}

// Attribute is an extended attribute that can be set without privileges.
const Attribute = "user.leaderlast.capability"

// FastDir returns a temporary directory in /dev/shm if that supports extended attributes, and otherwise t.TempDir().
func FastDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "leaderlast")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	f, err := durable.OS{}.Create(filepath.Join(dir, "probe"))
	if err != nil {
		return t.TempDir()
	}
	defer os.Remove(filepath.Join(dir, "probe"))
	defer f.Close()
	if f.SetXattr(Attribute, []byte("=ep")) != nil {
		return t.TempDir()
	}
	return dir
}

// WriteFile creates the file name under root, including its parent directories.
func WriteFile(t testing.TB, root, name, text string) {
	t.Helper()
	path := filepath.Join(root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
}
