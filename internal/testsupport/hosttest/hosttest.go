// Package hosttest is what tests of several packages need of the machine: a tool,
// rights, a file system that can do something.
package hosttest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/internal/durable"
)

// Needs skips a test that cannot run here, or fails it where all must run.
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

// Tool returns where a program lies, and needs it.
func Tool(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	Needs(t, err == nil, "the program "+name)
	return path
}

// Setcap gives the file at path capabilities, which takes root.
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

// Attribute is an extended attribute that needs no rights.
const Attribute = "user.leaderlast.capability"

// FastDir returns a directory in memory where that has extended attributes.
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

// WriteFile makes the file name below root, and the directories above it.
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
