package durable_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/internal/durable"
)

// Create neither follows nor overwrites an existing name, such as a planted link.
func TestCreateFollowsNothing(t *testing.T) {
	dir := t.TempDir()
	victim, name := filepath.Join(dir, "victim"), filepath.Join(dir, "name")
	if err := os.WriteFile(victim, []byte("kept"), 0o600); err != nil {
		t.Fatal(err)
	}
	for what, plant := range map[string]func() error{
		"a link":             func() error { return os.Symlink(victim, name) },
		"a link to nothing":  func() error { return os.Symlink(filepath.Join(dir, "made"), name) },
		"another name of it": func() error { return os.Link(victim, name) },
	} {
		if err := plant(); err != nil {
			t.Fatal(err)
		}
		if f, err := (durable.OS{}).Create(name); !errors.Is(err, fs.ErrExist) {
			t.Errorf("%s: %v", what, err)
			if err == nil {
				f.Close()
			}
		}
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	if text, err := os.ReadFile(victim); string(text) != "kept" {
		t.Errorf("the victim has %q: %v", text, err)
	}
	if _, err := os.Lstat(filepath.Join(dir, "made")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a file was made where a link leads: %v", err)
	}
}
