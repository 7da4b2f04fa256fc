package sysinfo

import (
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A check may query the lock during shutdown. The race detector catches any use of a descriptor that is being closed.
func TestSharedDuringClose(t *testing.T) {
	p, err := binfile.Find()
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	lock, err := Hold(p)
	if err != nil {
		t.Fatal(err)
	}
	var check sync.WaitGroup
	check.Go(func() { lock.Shared() })
	lock.Close()
	check.Wait()
	if _, err := lock.Shared(); err == nil {
		t.Error("a closed lock answers")
	}
}
