package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
)

// A change that does not fit leaves nothing behind: earlier versions cannot read half a line.
func TestStoreOnAFullDisk(t *testing.T) {
	s, err := openStore(filepath.Join(hosttest.Mount(t, "tmpfs", "tmpfs", 0, "size=64k"), "kv.log"), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	small, large := "1", strings.Repeat("x", 1<<20)
	before, full, after := s.put(change{"a", &small}), s.put(change{"b", &large}), s.put(change{"c", &small})
	if before != nil || !errors.Is(full, syscall.ENOSPC) || after != nil {
		t.Errorf("before: %v; too large: %v; after: %v", before, full, after)
	}
	const want = `{"key":"a","value":"1"}` + "\n" + `{"key":"c","value":"1"}` + "\n"
	if got, err := os.ReadFile(s.path); string(got) != want {
		t.Errorf("the file has %.80q: %v", got, err)
	}
}
