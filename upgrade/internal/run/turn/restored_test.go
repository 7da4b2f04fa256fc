package turn_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// backUpRecord returns a function that restores the record of cluster to its current state.
func backUpRecord(cluster *Cluster) (restore func()) {
	keys := []string{runstate.KeyPlan, runstate.KeyHistory}
	for id := range cluster.Machines {
		keys = append(keys, runstate.MemberKey(id))
	}
	keys = append(keys, runstate.KeyRun)

	values := map[string][]byte{}
	for _, key := range keys {
		values[key], _, _ = cluster.Record.Load(cluster.Ctx, key)
	}
	return func() {
		for _, key := range keys {
			overwrite(cluster, key, values[key])
		}
	}
}

// overwrite stores value under key in the record of cluster. It tries again if a member writes in between.
func overwrite(cluster *Cluster, key string, value []byte) {
	for cluster.Ctx.Err() == nil {
		_, revision, _ := cluster.Record.Load(cluster.Ctx, key)
		if _, err := cluster.Record.Swap(cluster.Ctx, key, revision, value); err == nil {
			return
		}
	}
}

// A run that a restored backup brings back does not continue, whatever its state and its later outcome.
func TestRestoredRunIsEnded(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	tests := []struct {
		name         string
		backupAt     func(runstate.Run) bool
		rollBack     bool // an operator rolls back after the run has finished
		wantVersions string
	}{
		{
			name:         "staged, finished",
			backupAt:     func(run runstate.Run) bool { return run.Status == tracking.Staged },
			wantVersions: "m1 1.1.0, m2 1.1.0, m3 1.1.0",
		},
		{
			name:         "granted, finished",
			backupAt:     InState("m3", tracking.Granted),
			wantVersions: "m1 1.1.0, m2 1.1.0, m3 1.1.0",
		},
		{
			name:         "granted, rolled back",
			backupAt:     InState("m2", tracking.Granted),
			rollBack:     true,
			wantVersions: "m1 1.0.0, m2 1.0.0, m3 1.0.0",
		},
		{
			name:         "restarting, rolled back",
			backupAt:     InState("m3", tracking.Restarting),
			rollBack:     true,
			wantVersions: "m1 1.0.0, m2 1.0.0, m3 1.0.0",
		},
	}
	for _, tt := range tests {
		InBubble(t, tt.name, func(t *testing.T) {
			// A backup is taken during a run, which then ends.
			cluster := NewCluster(t, "m1", "m2", "m3")
			backups := make(chan func(), 1)
			cluster.Once(tt.backupAt, func() { backups <- backUpRecord(cluster) })
			cluster.Start("m1", StartOptions{})
			runID := cluster.Ends().ID
			if tt.rollBack {
				_, err := cluster.At("m1").Rollback(cluster.Ctx, api.RollbackOptions{})
				must(t, err)
				cluster.Ends()
			}
			synctest.Wait()
			restartsBefore := len(cluster.Out)

			restore := <-backups
			restore()
			elapse(time.Minute)

			// The run fails, cannot be retried, and has restarted nothing.
			run := cluster.Machines["m1"].Run()
			wantEqual(t, "ID of the run", run.ID, runID)
			wantFailed(t, run, "RecordRestored")
			wantContains(t, "final state", run.FinalState, runID)
			status, err := cluster.At("m2").Status(cluster.Ctx)
			must(t, err)
			if slices.Contains(status.Actions, "retry") {
				t.Errorf("actions: got %q, want no retry", status.Actions)
			}
			wantVersions(t, cluster, tt.wantVersions)
			wantEqual(t, "restarts", len(cluster.Out), restartsBefore)

			// The next run is not mistaken for a restored one.
			startUpgrade(t, cluster.At("m1"), "1.2.0")
			wantFinished(t, cluster.Ends())
		})
	}
}

// A member that missed the end of its run infers it from the run that replaced it.
func TestRestoredRunWasReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The member sees a later run, but never the end of its own.
		machine := Swapped(t)
		working := machine.Run()
		setRun(machine, runstate.Run{ID: "LATER", Status: tracking.Failed})
		proc := machine.Boot()
		synctest.Wait()
		proc.Dies()

		setRun(machine, working)

		wantFailed(t, machine.RunToEnd(), "RecordRestored")
	})
}
