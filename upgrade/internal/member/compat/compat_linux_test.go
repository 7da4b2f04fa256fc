package compat_test

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/compat"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// written is the input of testdata/listen.go.
type written struct {
	Binary         string
	BinaryFeatures []string
	Runs           []json.RawMessage
	Report         json.RawMessage
	Answer         peerapi.Report
	Journal        journal.Journal
	Plan           api.PlanReport

	mu sync.Mutex
}

// A recorder notes the runs and the last report that are written to a store.
type recorder struct {
	tracking.Store
	to *written
}

func (r recorder) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	r.to.mu.Lock()
	switch key {
	case runstate.KeyRun:
		r.to.Runs = append(r.to.Runs, bytes.Clone(value))
	case runstate.MemberKey("m2"):
		r.to.Report = bytes.Clone(value)
	}
	r.to.mu.Unlock()
	return r.Store.Swap(ctx, key, old, value)
}

type recordedFleet struct {
	upgrade.Fleet
	to *written
}

func (f recordedFleet) Record() tracking.Store { return recorder{f.Fleet.Record(), f.to} }

// The code of 0.7.0 reads what this version writes in the upgrades of a cluster, a fleet and a standalone server.
func TestOldestLibraryHearsWhatItNeeds(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	listen := exec.Command(committest.BuildWith(t, t.TempDir(), committest.Oldest, "testdata/listen.go"))
	all := &written{Binary: os.Args[0], BinaryFeatures: compat.BinaryFeatures()}

	synctest.Test(t, func(t *testing.T) {
		record := func(c *upgrade.Config) { c.Tracking = recorder{c.Tracking, all} }
		f := enginetest.NewClusterWith(t, record, "m1", "m2", "m3")
		enginetest.Stage(t, f.At("m1"), "1.1.0")

		var err error
		all.Plan, err = f.At("m1").Plan(f.Ctx, api.CheckOptions{})
		f.Must(err)
		all.Answer, err = f.At("m1").PeerReport(f.Ctx)
		f.Must(err)
		f.MustUpgrade("1.1.0")
	})
	synctest.Test(t, func(t *testing.T) {
		record := func(_ string, c *upgrade.Config) { c.Fleet = recordedFleet{c.Fleet, all} }
		f := enginetest.NewSignedServers(t, record, "a", "b")
		options := api.StageOptions{Size: -1, FetchByWave: true}
		if _, err := f.At("a").Stage(f.Ctx, bytes.NewReader(f.Release("1.1.0")), options); err != nil {
			t.Fatal(err)
		}
		if _, err := f.At("a").Start(f.Ctx, upgrade.StartOptions{}); err != nil {
			t.Fatal(err)
		}
		f.Ends(tracking.Finished)
	})
	synctest.Test(t, func(t *testing.T) {
		enginetest.Swapped(t).Rewrite(func(j *journal.Journal) { all.Journal = *j })
	})

	input, err := json.Marshal(all)
	if err != nil {
		t.Fatal(err)
	}
	listen.Stdin = bytes.NewReader(input)
	if output, err := listen.CombinedOutput(); err != nil || len(output) > 0 {
		t.Errorf("%v\n%s", err, output)
	}
}
