package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/deptest"
)

// The server imports only public packages, and beside the adapters only main.go knows the library.
func TestWiring(t *testing.T) {
	files, err := deptest.Load(os.DirFS("."))
	check(t, err)
	for _, f := range files {
		wired := slices.Contains([]string{"main.go", "store.go", "membership.go", "replica.go"}, f.Name)
		for _, path := range f.Imports {
			allowed := f.Test || strings.HasPrefix(f.Name, "demo") || wired && !strings.Contains(path, "/internal")
			if strings.HasPrefix(path, deptest.Module) && !allowed {
				t.Errorf("%s imports %s", f.Name, path)
			}
		}
	}
}

func TestBadFlags(t *testing.T) {
	for args, want := range map[string]string{
		"serve":       `unknown command "serve"`,
		"-members m1": `write "m1" as ID=IP:PORT`,
		"-id m4":      `-members lacks "m4"`,
	} {
		if _, err := parseFlags(strings.Fields(args)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", args, err, want)
		}
	}
}
