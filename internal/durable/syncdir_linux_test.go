package durable

import (
	"os"
	"testing"
)

// SyncDir succeeds on a file system that cannot sync directories, such as /proc.
func TestSyncDirUnsupported(t *testing.T) {
	d, err := os.Open("/proc")
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if d.Sync() == nil {
		t.Fatal("/proc can be synced")
	}
	if err := (OS{}).SyncDir("/proc"); err != nil {
		t.Error(err)
	}
	if err := SyncDir("/proc"); err != nil {
		t.Error(err)
	}
}
