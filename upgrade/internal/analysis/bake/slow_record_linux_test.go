package bake_test

import (
	"context"
	"errors"
	"log"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// A slowRecord is a record that loses its connection once the control loop is idle, and reconnects only when the
// journal says that this process is healthy. The loop is then in the middle of a step.
type slowRecord struct {
	tracking.Store
	program binfile.Program
	failed  atomic.Bool
}

// openRecord returns the record of the application, which is slow if the file slow-record exists.
func openRecord(program string) tracking.Store {
	file, err := tracking.NewFile("record.json")
	if err != nil {
		log.Fatal(err)
	}

	if _, err := os.Stat("slow-record"); err != nil {
		return file
	}
	return &slowRecord{Store: file, program: binfile.Program{Path: program}}
}

func (r *slowRecord) Wait(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
	subscribes := since == ""
	if !subscribes && !r.failed.Swap(true) {
		return nil, "", errors.New("connection lost")
	}

	if subscribes && r.failed.Load() {
		r.awaitHealthy(ctx)
	}
	return r.Store.Wait(ctx, since)
}

func (r *slowRecord) awaitHealthy(ctx context.Context) {
	for ctx.Err() == nil {
		j, err := journal.Load(r.program)
		time.Sleep(100 * time.Millisecond) // also after the last read, since the wake-up follows the write
		if err == nil && j.Bake.Running {
			return
		}
	}
}

// The request for a watchdog may reach the control loop during a step, after which the loop has nothing to do.
func TestWatchdogStartsIfServerGetsHealthyDuringAStep(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	a := oldApp(t, withWatchdog)
	a.stop()
	a.must(os.WriteFile(a.path("own-record"), nil, 0o600))
	a.start()
	a.serves("1.0.0", "")
	a.upgrade("--yes next.zip")
	a.awaitObserved()

	a.must(os.WriteFile(a.path("slow-record"), nil, 0o600))
	a.exitAndRestart(exit{signal: syscall.SIGTERM})

	a.until("the server has a watchdog", func() bool {
		watchdog := a.journal().Bake.WatchdogPID
		return slices.ContainsFunc(a.processes(), func(p *os.Process) bool { return p.Pid == watchdog })
	})
}
