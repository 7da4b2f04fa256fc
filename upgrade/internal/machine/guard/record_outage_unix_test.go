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
	const periods = 10 // the length of the outage, in multiples of Confirm
	guard := journal.Guard{Confirm: time.Minute, Lasts: time.Hour}

	watchdogEnd, serverEnd, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer watchdogEnd.Close()

	// The record is unreadable from the start of the trial, through no fault of the binary.
	synctest.Test(t, func(t *testing.T) {
		started := Complete(&Started{At: time.Now()})
		started.Watchdog.link = &Link{File: serverEnd}
		defer started.Trial.End()
		started.Trial.Runs()
		started.Trial.ShutOut(time.Now(), "")

		go started.watch(guard)
		time.Sleep(periods*guard.Confirm + time.Second)
	})
	serverEnd.Close()

	messages, err := io.ReadAll(watchdogEnd)
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Count(string(messages), string(MsgExtend)); got < periods {
		t.Errorf("the watchdog received %d extensions (%q), want at least %d", got, messages, periods)
	}
}
