package enginetest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// UpgradesTo starts an upgrade of the cluster to version, and returns the run once it has ended.
func (f *Cluster) UpgradesTo(version string) runstate.Run {
	f.T.Helper()
	Stage(f.T, f.At("m1"), version)
	_, err := f.At("m1").Start(f.T.Context(), upgrade.StartOptions{By: "jane"})
	f.Must(err)
	return f.Ends()
}

// Restart kills all processes, and waits until their successors have settled.
func (f *Cluster) Restart() {
	for id := range f.Machines {
		f.At(id).Kill(ErrKilled)
	}
	time.Sleep(time.Minute)
	synctest.Wait()
}

// WithoutHistory is a store that refuses to load the history.
type WithoutHistory struct{ tracking.Store }

var errNoHistory = errors.New("an earlier program does not do this")

func (p WithoutHistory) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	if key == runstate.KeyHistory {
		return nil, "", errNoHistory
	}
	return p.Store.Load(ctx, key)
}

// MustUpgrade upgrades the cluster to version, and fails unless that finishes.
func (f *Cluster) MustUpgrade(version string) {
	f.T.Helper()
	Stage(f.T, f.At("m1"), version)
	f.Must(startEvenIfOlder(f.T.Context(), f.At("m1").Start))
	if r := f.Ends(); r.Status != tracking.Finished {
		f.T.Fatalf("to %s: %s: %s", version, r.Status, r.FinalState)
	}
	synctest.Wait()
}

// UpgradePartly starts an upgrade to version and cancels it during the turn of m2, which keeps the new version.
func (f *Cluster) UpgradePartly(version string, skip ...string) {
	f.T.Helper()
	f.Sim.Lead("m1")
	Stage(f.T, f.At("m1"), version)
	f.Once(InState("m2", tracking.Rejoining), func() {
		go f.At("m1").Unstage(f.T.Context(), api.UnstageOptions{})
	})
	_, err := f.At("m1").Start(f.T.Context(), upgrade.StartOptions{Skip: skip})
	f.Must(err)
	f.AwaitRemoved()
	synctest.Wait()
	if got := f.Machines["m2"].Installed(); got != version {
		f.T.Fatalf("m2 has %s, not %s: %s", got, version, f.Versions())
	}
}

// MustRollBackTo rolls the cluster back, and fails the test unless all members and the record then have version.
func (f *Cluster) MustRollBackTo(version string) {
	f.T.Helper()
	_, err := f.At("m3").Rollback(f.T.Context(), api.RollbackOptions{})
	f.Must(err)
	r := f.Ends()
	all := fmt.Sprintf("m1 %s, m2 %[1]s, m3 %[1]s", version)
	if got := f.Versions(); r.Status != tracking.Finished || got != all || r.Archive.Version != version {
		f.T.Fatalf("back to %s: %s, want %s: %s", r.Archive.Version, got, all, r.FinalState)
	}
	synctest.Wait()
}

func (f *Cluster) Unstage() {
	f.T.Helper()
	f.Must(f.At("m1").Unstage(f.T.Context(), api.UnstageOptions{}))
	synctest.Wait()
}

// Rest waits long enough for a killed member to restart.
func (f *Cluster) Rest() { time.Sleep(5 * time.Second) }

// Upgraded returns a cluster that has finished an upgrade to 1.1.0.
func Upgraded(t *testing.T, ids ...string) *Cluster {
	t.Helper()
	f := NewCluster(t, ids...)
	f.Start(ids[len(ids)-1], upgrade.StartOptions{By: "jane"})
	if r := f.Ends(); r.Status != tracking.Finished {
		t.Fatalf("ended %s: %s", r.Status, r.FinalState)
	}
	synctest.Wait()
	f.Out = nil
	return f
}

// Must fails the test on err.
func (f *Cluster) Must(err error) {
	f.T.Helper()
	if err != nil {
		f.T.Fatal(err)
	}
}

// Install is like UpgradesTo, but names no operator, and lets the members settle afterwards.
func (f *Cluster) Install(version string) runstate.Run {
	f.T.Helper()
	Stage(f.T, f.At("m1"), version)
	_, err := f.At("m1").Start(f.Ctx, upgrade.StartOptions{})
	f.Must(err)
	r := f.Ends()
	f.Rest()
	return r
}

// RecordKeys returns the record's keys with nil values, which Restore treats as an empty record.
func (f *Cluster) RecordKeys() map[string][]byte {
	keys := map[string][]byte{runstate.KeyRun: nil, runstate.KeyPlan: nil, runstate.KeyHistory: nil}
	for id := range f.Machines {
		keys[runstate.MemberKey(id)] = nil
	}
	return keys
}

// BackUp returns a copy of the record, for Restore.
func (f *Cluster) BackUp() map[string][]byte {
	saved := f.RecordKeys()
	for key := range saved {
		data, _, err := f.Record.Load(f.Ctx, key)
		f.Must(err)
		saved[key] = data
	}
	return saved
}

// Restore kills all members, overwrites the record with saved, and lets them restart.
func (f *Cluster) Restore(saved map[string][]byte) {
	for id := range f.Machines {
		f.At(id).Kill(ErrKilled)
	}
	synctest.Wait()
	for key, data := range saved {
		_, rev, err := f.Record.Load(f.Ctx, key)
		f.Must(err)
		_, err = f.Record.Swap(f.Ctx, key, rev, data)
		f.Must(err)
	}
	f.Rest()
}

// RollsBack requests a rollback on the member at, and returns the run. It fails the test unless the run finishes.
func (f *Cluster) RollsBack(at string, opt api.RollbackOptions) runstate.Run {
	f.T.Helper()
	id, err := f.At(at).Rollback(f.Ctx, opt)
	f.Must(err)
	r := f.Ends()
	if r.ID != id || r.Status != tracking.Finished {
		f.T.Fatalf("%s\n%s", r.FinalState, f.Machines["m1"].Transcript())
	}
	f.Rest()
	return r
}
