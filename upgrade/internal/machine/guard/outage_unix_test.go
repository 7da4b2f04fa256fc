//go:build unix

package guard

import (
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// The watchdog kills a server that sends nothing for Confirm plus a margin. The guard must therefore notify it at least
// that often while an outage extends the deadline.
func TestWatchdogIsNotifiedOfOutage(t *testing.T) {
	readEnd, writeEnd, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer readEnd.Close()
	const limits = 10
	synctest.Test(t, func(t *testing.T) {
		s := Complete(&Started{At: time.Now()})
		s.Watchdog.link = &Link{File: writeEnd}
		defer s.Trial.End()
		s.Trial.Runs()
		s.Trial.ShutOut(time.Now(), "")
		go s.watch(journal.Guard{Confirm: time.Minute, Lasts: time.Hour})
		time.Sleep(limits*time.Minute + time.Second)
	})
	writeEnd.Close()
	if words, err := io.ReadAll(readEnd); err != nil || strings.Count(string(words), string(MsgExtend)) < limits {
		t.Errorf("the watchdog has heard %q in %d times its limit: %v", words, limits, err)
	}
}
