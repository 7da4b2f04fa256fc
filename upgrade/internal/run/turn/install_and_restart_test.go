package turn_test

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// If the restart method fails while the application is still running, the old binary is restored and keeps serving.
func TestRestartRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		undos := 0
		machine, proc := Begun(t, func(c *Config) {
			c.Drain = func(context.Context) (func(), error) { return func() { undos++ }, nil }
			c.Restart.Restart = func(context.Context, string) error { return syscall.ENOEXEC }
		})
		defer proc.End()

		run, err := proc.EndOfRun()
		must(t, err)
		synctest.Wait()

		wantFailed(t, run, "RestartFailed")
		wantEqual(t, "failed member", run.FailedMember, "m1")
		wantContains(t, "final state", run.FinalState, "exec format error")
		wantContains(t, "final state", run.FinalState, "m1 1.0.0")
		wantInstalled(t, machine, "1.0.0")
		wantEqual(t, "undone drains", undos, 1)
		wantNoLeftovers(t, machine)
	})
}

// If the restart method fails after Stop, the old binary is restored and started, and fails the run.
func TestRestartRefusedAfterStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		restarts := 0
		machine, proc := Begun(t, func(c *Config) {
			c.Stop = func(context.Context) error { return nil }
			exec := c.Restart.Restart
			c.Restart.Restart = func(ctx context.Context, path string) error {
				restarts++
				if restarts == 1 {
					return syscall.ENOEXEC
				}
				return exec(ctx, path)
			}
		})

		<-proc.Ended

		wantInstalled(t, machine, "1.0.0")
		wantFailed(t, machine.RunToEnd(), "RestartFailed")
	})
}

// If neither binary can be started after Stop, Run returns the error, and the old binary is left at the path.
func TestNothingStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machine, proc := Begun(t, func(c *Config) {
			c.Stop = func(context.Context) error { return nil }
			c.Restart.Restart = func(context.Context, string) error { return syscall.EPERM }
		})
		defer proc.End()

		<-proc.Ended

		if !errors.Is(proc.Err, syscall.EPERM) {
			t.Errorf("Run returned %v, want %v", proc.Err, syscall.EPERM)
		}
		wantInstalled(t, machine, "1.0.0")
	})
}

// A member that cannot write the record lets its clients in again.
func TestRecordFailsWhileDrained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var unwritable atomic.Bool
		var drains, undos int
		cluster := NewClusterWith(t, func(c *Config) {
			if c.Cluster.Self() != "m2" {
				return
			}
			c.Tracking = trackingtest.Faulty(c.Tracking, func(op, _ string) (bool, error) {
				if unwritable.Load() && op == trackingtest.OpSwap {
					return false, syscall.ENOSPC
				}
				return true, nil
			})
			c.Drain = func(context.Context) (func(), error) {
				drains++
				if drains == 1 {
					unwritable.Store(true)
				}
				return func() { undos++ }, nil
			}
		}, "m1", "m2", "m3")

		// From its first drain on, m2 cannot request its restart. It keeps trying.
		cluster.Start("m1", StartOptions{})
		elapse(time.Minute)
		if drains < 2 {
			t.Errorf("calls of Drain: got %d, want at least 2", drains)
		}
		wantEqual(t, "undone drains", undos, drains)

		unwritable.Store(false)
		wantFinished(t, cluster.Ends())
	})
}

// blockJournal makes the journal at path unwritable. A directory in its place cannot be renamed over, even by root.
func blockJournal(t *testing.T, path string) {
	t.Helper()
	if err := errors.Join(os.Remove(path), os.MkdirAll(path+"/x", 0o755)); err != nil {
		t.Error(err)
	}
}

// If the restart cannot be recorded in the journal, the turn fails before any client is drained.
func TestJournalFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var journalPath string
		var blocked atomic.Bool
		machine, proc := Begun(t, func(c *Config) {
			program := Inner(c.Started.Program)
			journalPath = binfile.JournalPath(program)

			// Block the journal at the first write to the record after the new binary is prepared.
			c.Tracking = trackingtest.Faulty(c.Tracking, func(op, _ string) (bool, error) {
				_, err := os.Lstat(program.NextPath())
				prepared := err == nil
				if prepared && op == trackingtest.OpSwap && !blocked.Swap(true) {
					blockJournal(t, journalPath)
				}
				return true, nil
			})
			c.Drain = func(context.Context) (func(), error) {
				t.Error("clients are drained, although the restart cannot be recorded")
				return nil, nil
			}
		})
		defer proc.End()

		run, err := proc.EndOfRun()
		must(t, err)
		wantFailed(t, run, "RestartFailed")
		wantContains(t, "final state", run.FinalState, "journal")

		// The member cleans up once it can write its journal again.
		os.RemoveAll(journalPath)
		elapse(time.Minute)
		wantInstalled(t, machine, "1.0.0")
		wantNoLeftovers(t, machine)
	})
}

// A binary that is installed manually during the drain stays, and the run fails.
func TestReplacedByAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machine := Swapped(t)
		machine.RunToEnd() // 1.0.0 is the previous binary now
		machine.Edit = func(c *Config) {
			c.Drain = func(context.Context) (func(), error) {
				other := machine.Path + ".new"
				writeErr := os.WriteFile(other, []byte(Script("1.3.0")), 0o755)
				if err := errors.Join(writeErr, os.Rename(other, machine.Path)); err != nil {
					t.Error(err)
				}
				return func() {}, nil
			}
		}
		proc := machine.Boot()
		defer proc.End()

		startUpgrade(t, proc, "1.2.0")
		run, err := proc.EndOfRun()
		must(t, err)

		wantEqual(t, "status of the run", run.Status, tracking.Failed)
		wantContains(t, "final state", run.FinalState, "replaced or removed externally")
		wantInstalled(t, machine, "1.3.0")
	})
}

// A new binary that cannot write its journal is not accepted. The run waits until it times out or is cancelled.
func TestJournalFailsAfterRestart(t *testing.T) {
	tests := []struct {
		name       string
		cancel     bool
		wantReason string
	}{
		{name: "times out", cancel: false, wantReason: "MemberTimeout"},
		{name: "is cancelled", cancel: true, wantReason: "Cancelled"},
	}
	for _, tt := range tests {
		InBubble(t, tt.name, func(t *testing.T) {
			machine, old := Begun(t, func(c *Config) { c.MemberTimeout = time.Minute })
			<-old.Ended
			machine.Edit = func(c *Config) { blockJournal(t, binfile.JournalPath(Inner(c.Started.Program))) }
			proc := machine.Boot()
			defer proc.End()

			proc.Until(t.Context(), waitsFor("JournalNotWritable"))
			if tt.cancel {
				must(t, proc.Unstage(t.Context(), api.UnstageOptions{}))
			}
			run, err := proc.EndOfRun()

			must(t, err)
			wantEqual(t, "reason", run.Reason, tt.wantReason)
		})
	}
}

// A failed drain is not repeated, and fails the turn.
func TestDrainFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		drains := 0
		machine, proc := Begun(t, func(c *Config) {
			c.Drain = func(context.Context) (func(), error) {
				drains++
				return nil, errors.New("2 uploads go on")
			}
		})
		defer proc.End()

		run, err := proc.EndOfRun()
		must(t, err)
		synctest.Wait()

		wantFailed(t, run, "DrainFailed")
		wantContains(t, "final state", run.FinalState, "2 uploads go on")
		wantEqual(t, "calls of Drain", drains, 1)
		wantInstalled(t, machine, "1.0.0")
		wantNoLeftovers(t, machine)
	})
}

// An application without a Drain hook gets a grace time of two seconds before the restart.
func TestGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		_, proc := Begun(t, func(c *Config) { c.Drain = nil })

		<-proc.Ended

		if took := time.Since(began); took != 2*time.Second {
			t.Errorf("restarted after %v, want 2s", took)
		}
	})
}

// A run that is cancelled in the grace time installs nothing.
func TestCancelInGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machine, proc := Begun(t, func(c *Config) { c.Drain = nil })
		defer proc.End()

		time.Sleep(time.Second)
		must(t, proc.Unstage(t.Context(), api.UnstageOptions{}))
		run, err := proc.EndOfRun()
		must(t, err)
		synctest.Wait()

		wantEqual(t, "reason", run.Reason, "Cancelled")
		wantInstalled(t, machine, "1.0.0")
		wantNoLeftovers(t, machine)
	})
}
