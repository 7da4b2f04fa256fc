package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// objectsAs returns a cluster in which the Startable hook of version 1.1.0 fails on m2, once oldFile is set.
func objectsAs(t *testing.T, oldFile *atomic.Bool) *Cluster {
	edit := func(c *Config) {
		objects := c.Started.Identity.Version == "1.1.0" && c.Cluster.Self() == "m2"
		c.Startable = func(context.Context) error {
			if objects && oldFile.Load() {
				return errors.New("region is missing")
			}
			return nil
		}
	}
	return NewClusterWith(t, edit, "m1", "m2", "m3")
}

// What the departing version thinks of the previous settings only warns an operator, whichever member is asked, and at
// every gate of the run.
func TestRollbackWithThePreviousSettings(t *testing.T) {
	tiertest.Slow(t)
	tests := []struct {
		name string
		at   string
		now  bool
	}{
		{name: "at the objecting member", at: "m2"},
		{name: "at another member", at: "m1"},
		{name: "during the upgrade", at: "m1", now: true},
	}
	for _, test := range tests {
		InBubble(t, test.name, func(t *testing.T) {
			var oldFile atomic.Bool
			f := objectsAs(t, &oldFile)
			if test.now {
				f.Start("m1", StartOptions{PauseAfter: 1})
				time.Sleep(2 * time.Minute)
			} else {
				f.MustUpgrade("1.1.0")
			}
			oldFile.Store(true)

			opt := api.RollbackOptions{By: "jane", Now: test.now}
			plan, err := f.At(test.at).PlanRollback(f.Ctx, opt)
			f.Must(err)
			const want = `m2: 1.1.0, which this rollback replaces, could not start again: "region is missing"`
			if !plan.Risky || !strings.Contains(fmt.Sprint(plan.Warnings), want) {
				t.Errorf("no warning that needs consent: %+v", plan)
			}

			_, err = f.At(test.at).Rollback(f.Ctx, opt)
			f.Must(err)
			time.Sleep(5 * time.Minute)
			run := f.Machines["m1"].Run()
			if run.Status != tracking.Finished || len(run.Overrides) > 0 || f.Machines["m2"].Installed() != "1.0.0" {
				t.Errorf("%s, skipping %v: %s", f.Versions(), run.Overrides, run.FinalState)
			}
		})
	}
}

// Nobody can tell an automatic rollback that the objection is expected, so it does not stop a server that runs.
func TestAutomaticRollbackHeedsAnObjection(t *testing.T) {
	InBubble(t, "cluster", func(t *testing.T) {
		var oldFile atomic.Bool
		f := objectsAs(t, &oldFile)
		f.MustUpgrade("1.1.0")
		oldFile.Store(true)

		for _, at := range []string{"m1", "m2"} {
			_, err := f.At(at).Rollback(f.Ctx, api.RollbackOptions{By: decide.ByAnalysis})
			if no := RefusedFor(t, err, "PrerequisiteFailed"); no.Member != "m2" {
				t.Errorf("at %s: %v", at, no)
			}
		}
	})
}
