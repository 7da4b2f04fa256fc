package guard

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// A binary that is stopped long after its start without reaching Boot is rolled back at the next start. One that is
// merely slow continues.
func TestStopBeforeBoot(t *testing.T) {
	tests := map[string]struct {
		previousTook time.Duration // the previous binary's startup time; 0 if unknown
		stoppedAfter time.Duration
		reachesBoot  bool // the process reaches Boot just before it is stopped
		wantRollback bool
	}{
		"early": {
			previousTook: time.Second,
			stoppedAfter: 29 * time.Second,
			wantRollback: false,
		},
		"late": {
			previousTook: time.Second,
			stoppedAfter: 31 * time.Second,
			wantRollback: true,
		},
		"early for one": { // whose predecessor was slow too
			previousTook: time.Minute,
			stoppedAfter: 179 * time.Second,
			wantRollback: false,
		},
		"late, and boots": {
			previousTook: time.Second,
			stoppedAfter: 31 * time.Second,
			reachesBoot:  true,
			wantRollback: false,
		},
		"nothing is measured": {
			previousTook: 0,
			stoppedAfter: time.Hour,
			wantRollback: false,
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				program := installOnTrial(t, tt.previousTook)
				defer program.Close()

				// The first process runs until it is stopped.
				var wait bootWait
				wait.begin(program)
				time.Sleep(tt.stoppedAfter)
				synctest.Wait()
				if tt.reachesBoot {
					wait.end(program)
				}
				wait.over = true // the process has exited

				// The next process starts. If it rolls back, its exec returns errExec.
				errExec := errors.New("exec of the previous binary")
				next := NewStarted(Identity{Version: "2"})
				next.Process.Start = func(string) error { return errExec }
				err := next.BootAs(program)
				defer next.Trial.End()

				const reason = "2 had not become ready when it was stopped, more than 30s after its start (1 took 1s)"
				rolledBack := errors.Is(err, errExec) && strings.Contains(err.Error(), reason)
				if rolledBack != tt.wantRollback {
					t.Errorf("rolled back = %v, want %v; BootAs returned %v", rolledBack, tt.wantRollback, err)
				}
			})
		})
	}
}

// installOnTrial creates the files of a server whose version 2 is on trial, and opens its binary. previousTook is the
// startup time of version 1.
func installOnTrial(t *testing.T, previousTook time.Duration) binfile.Program {
	t.Helper()

	dir := hosttest.FastDir(t)
	for name, content := range map[string]string{"kvd": "new", ".kvd.previous": "old"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	program, err := binfile.At(filepath.Join(dir, "kvd"))
	if err != nil {
		t.Fatal(err)
	}

	onTrial := journal.Journal{
		Phase:      journal.PhaseRunning,
		Run:        "R",
		Old:        archive.DigestOf([]byte("old")),
		OldVersion: "1",
		New:        archive.DigestOf([]byte("new")),
		NewVersion: "2",
		Guard: &journal.Guard{
			Limit:      3,
			Lasts:      time.Minute,
			Confirm:    time.Hour,
			MinHealthy: time.Second,
			Took:       previousTook,
		},
	}
	if err := onTrial.Save(program); err != nil {
		t.Fatal(err)
	}
	return program
}
