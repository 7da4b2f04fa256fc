package datafiles

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
)

// A copy takes no space if the file system can share blocks.
func TestCopySharesBlocks(t *testing.T) {
	disk, free := hosttest.SharingDisk(t)
	const size = 64 << 20
	data := make([]byte, size)
	rand.Read(data)
	from := filepath.Join(disk, "db")
	if err := os.WriteFile(from, data, 0o600); err != nil {
		t.Fatal(err)
	}
	before := free()
	if err := (location{Path: from}).layout().copy(filepath.Join(disk, "copy"), from); err != nil {
		t.Fatal(err)
	}
	if took := before - free(); took > size/8 {
		t.Errorf("a copy of %d bytes takes %d", size, took)
	}
	if !New(Config{Path: from}, "").Needs().Shares() {
		t.Error("the check would ask for room")
	}
}
