package precheck

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A custom Replacer is exempt from the built-in one's checks of file names, free space, permissions and capabilities.
func TestOwnReplacer(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "server")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	p, err := binfile.At(path)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if err := os.Mkdir(p.NextPath(), 0o700); err != nil { // a custom Replacer may use this path as a directory
		t.Fatal(err)
	}
	results := func(own bool) map[string]api.Check {
		all := map[string]api.Check{}
		for _, c := range (Machine{Program: p, CustomReplacer: own}).Run(t.Context()) {
			all[c.ID] = c
		}
		return all
	}
	if c := results(false)["previous-kept"]; c.Result != api.Fail {
		t.Errorf("the built-in one needs that name: %+v", c)
	}
	all := results(true)
	if c := all["previous-kept"]; c.Result != api.Pass {
		t.Errorf("asked of another one: %+v", c)
	}
	for _, id := range []string{"file-writable", "dir-space", "capability-method"} {
		if c := all[id]; c.Result != api.NotRun || !strings.Contains(c.Seen, "Replacer") {
			t.Errorf("asked of another one: %+v", c)
		}
	}
	notes := binfile.StateDir(p)
	if err := os.Mkdir(notes, 0o700); err != nil {
		t.Fatal(err)
	}
	if c := results(true)["dir-writable"]; c.Result != api.Pass || !strings.Contains(c.Seen, notes) {
		t.Errorf("with a directory for its notes: %+v", c)
	}
}
