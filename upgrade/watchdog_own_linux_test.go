package upgrade

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/watchdog"
)

// A watchdog refuses to monitor a binary other than its own, because its file may have privileges that the caller
// lacks.
func TestWatchdogOwnBinaryOnly(t *testing.T) {
	t.Setenv(watchedKey, "watches") // the processes that are started begin with Probe
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	other := filepath.Join(t.TempDir(), "other")
	if err := os.WriteFile(other, []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(self, link); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{self: true, other: false, link: false, other + ".gone": false} {
		s := guard.NewStarted(guard.Identity{Product: "kvd", Version: "1.0.0"})
		s.Program = binfile.Program{Path: path}
		k, err := watchdog.Start(context.Background(), s, watchdog.Config{Confirm: time.Minute})
		if (err == nil) != want || !want && !strings.Contains(err.Error(), "exited immediately (exit status 2)") {
			t.Errorf("%s: %v", path, err)
		}
		if k != nil {
			k.Say(guard.MsgDismiss)
			<-k.Ended
			k.File.Close()
		}
	}
}
