package binaries_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binaries"
)

// The probe is a link to the store's file if that behaves like a new file, and otherwise a copy. Its digest is verified
// either way.
func TestPlaceProbe(t *testing.T) {
	for name, c := range map[string]struct{ labelled, noFile, linked bool }{
		"plain":                      {linked: true},
		"with an attribute":          {labelled: true},
		"from another kind of store": {noFile: true},
	} {
		t.Run(name, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			m := NewMachine(t)
			s, err := m.Start()
			must(err)
			set := binaries.New(binaries.Config{Started: GuardOf(s)})
			store, err := archive.OpenDir(hosttest.FastDir(t))
			must(err)
			digest, err := store.Put(t.Context(), "", strings.NewReader(Script("1.1.0")))
			must(err)
			blob := filepath.Join(store.Path(), "sha256", digest.Hex()[:2], digest.Hex())
			size, _ := syscall.Listxattr(blob, nil)
			hosttest.Needs(t, size <= 0, "files without security labels")
			if c.labelled {
				hosttest.Needs(t, syscall.Setxattr(blob, hosttest.Attribute, []byte("x"), 0) == nil, "extended attributes")
			}
			place := func() (string, error) {
				src, _, err := store.Open(t.Context(), digest)
				must(err)
				defer src.Close()
				if c.noFile {
					return set.PlaceProbe(struct{ io.Reader }{src})
				}
				return set.PlaceProbe(src)
			}
			path, err := place()
			must(err)
			probe, err := os.Stat(path)
			must(err)
			stored, err := os.Stat(blob)
			must(err)
			if os.SameFile(probe, stored) != c.linked || probe.Mode() != 0o700 || probe.Size() != stored.Size() {
				t.Errorf("linked: %v, mode %v, %d bytes", os.SameFile(probe, stored), probe.Mode(), probe.Size())
			}

			must(os.WriteFile(blob, []byte(Script("1.2.0")), 0))
			if _, err := place(); !errors.Is(err, archive.ErrDigest) {
				t.Errorf("a damaged blob: %v", err)
			}
			if _, err := os.Lstat(path); err == nil {
				t.Error("a damaged blob is left beside the program")
			}
		})
	}
}

// A request can start a check before Run has removed the leftovers of earlier processes.
func TestProbeInUseIsNoLeftover(t *testing.T) {
	s, err := NewMachine(t).Start()
	if err != nil {
		t.Fatal(err)
	}
	set := binaries.New(binaries.Config{Started: GuardOf(s)})
	defer set.Lock()()
	path, err := set.PlaceProbe(strings.NewReader(Script("1.1.0")))
	if err != nil {
		t.Fatal(err)
	}
	set.RemoveLeftovers()
	if _, err := os.Stat(path); err != nil {
		t.Error(err)
	}
}
