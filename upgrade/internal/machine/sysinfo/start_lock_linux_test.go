package sysinfo

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

func TestLockStarts(t *testing.T) {
	p := binfile.Program{Path: filepath.Join(t.TempDir(), "kvd")}
	unlock, err := LockStarts(p)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := LockStarts(p); err == nil || !strings.Contains(err.Error(), "another put-back") {
		t.Errorf("a second lock: %v", err)
	}
	started := make(chan struct{})
	go func() { AwaitStart(p); close(started) }()
	select {
	case <-started:
		t.Error("a start does not wait")
	case <-time.After(100 * time.Millisecond):
	}
	unlock()
	<-started
	if left, _ := os.ReadDir(p.Dir()); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}
