package bake_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// wantRolledBack checks which version the status, its findings and the snapshot report as rolled back automatically.
func wantRolledBack(c *enginetest.Replicated, version string) {
	c.T.Helper()
	status := c.Status()
	summary := situation.Of(&status, status.ObservedAt)
	warns := slices.ContainsFunc(summary.Findings, func(f situation.Finding) bool {
		return f.Topic == situation.TopicRolledBack && f.Severity == situation.Warning
	})
	cached := c.At("m1").Snapshot().RolledBack
	if status.RolledBack != version || cached != version || warns != (version != "") {
		c.T.Fatalf("want %q; the status has %q, the snapshot %q, and the findings are %+v",
			version, status.RolledBack, cached, summary.Findings)
	}
}

func TestLateRollbackIsReported(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	nothing := func(*enginetest.Replicated) {}
	stage := func(c *enginetest.Replicated) { enginetest.Stage(c.T, c.At("m1"), "1.2.0") }
	unstage := func(c *enginetest.Replicated) { c.Unstage() }
	upgradeAgain := func(c *enginetest.Replicated) { c.MustUpgrade("1.3.0") }

	tests := map[string]struct{ before, clear func(*enginetest.Replicated) }{
		"until unstage":               {before: nothing, clear: unstage},
		"until a release is staged":   {before: nothing, clear: stage},
		"with an archive staged":      {before: stage, clear: unstage},
		"after unstage, and upgraded": {before: unstage, clear: upgradeAgain},
	}
	for name, tc := range tests {
		observed(t, name, withReadable(nil), func(t *testing.T, c *enginetest.Replicated, last string) {
			tc.before(c)
			wantRolledBack(c, "")

			crash(c, last, 3)
			c.After(15 * time.Minute)
			wantRolledBack(c, "1.1.0")

			tc.clear(c)
			c.After(time.Minute)
			wantRolledBack(c, "")
		})
	}

	observed(t, "not an operator's", withReadable(nil), func(t *testing.T, c *enginetest.Replicated, _ string) {
		c.RollsBack("m1", api.RollbackOptions{By: "admin"})
		c.After(time.Minute)
		wantState(c, state{version: "1.0.0"})
		wantRolledBack(c, "")
	})

	// A standalone server that has rolled back keeps no binary, so only a cluster has something to commit.
	enginetest.InBubble(t, "until a commit", func(t *testing.T) {
		c := newObserved(t, withReadable(nil), three)
		crash(c, "m3", 3)
		c.After(15 * time.Minute)
		wantRolledBack(c, "1.1.0")

		c.Must(c.At("m1").Commit(c.Ctx, api.CommitOptions{}))
		c.After(time.Minute)
		wantRolledBack(c, "")
	})
}

// wantNoWarning checks that neither the status nor the snapshots still report a failed release.
func wantNoWarning(c *enginetest.Replicated, want situation.State) {
	c.T.Helper()
	status := c.Status()
	summary := situation.Of(&status, status.ObservedAt)
	if summary.State != want || len(summary.Findings) != 1 { // there is always one about the run
		c.T.Errorf("want the state %s without a warning, got %+v", want, summary)
	}
	for _, member := range status.Members {
		cached := c.At(member.ID).Snapshot()
		standalone := len(status.Members) == 1
		if cached.Expected != "" || standalone && cached.Bake != nil {
			c.T.Errorf("the snapshot of %s expects %q, and has %+v", member.ID, cached.Expected, cached.Bake)
		}
	}
}

func TestLateRollbackHasOneWarning(t *testing.T) {
	tiertest.Need(t, tiertest.CI)

	observed(t, "unstage ends it", withReadable(nil), func(t *testing.T, c *enginetest.Replicated, last string) {
		crash(c, last, 2)
		c.After(10 * time.Second) // canary analysis stores its alarm
		crash(c, last, 1)
		c.After(15 * time.Minute)

		status := c.Status()
		summary := situation.Of(&status, status.ObservedAt)
		if len(summary.Findings) != 2 || summary.Findings[1].Severity != situation.OK {
			t.Errorf("want one warning, got %+v", summary.Findings)
		}
		for _, want := range []string{"crashed 3 times", "rolled back to 1.0.0", `"unstage"`} {
			if detail := summary.Findings[0].Detail; !strings.Contains(detail, want) {
				t.Errorf("the warning lacks %q: %s", want, detail)
			}
		}
		unstages := func(step situation.Step) bool { return slices.Equal(step.Command, []string{"unstage"}) }
		if !slices.ContainsFunc(summary.Next, unstages) {
			t.Errorf("the next steps lack unstage: %+v", summary.Next)
		}
		if standalone := len(status.Members) == 1; standalone && summary.State != situation.StateDrift {
			t.Errorf("state: got %s, want drift", summary.State)
		}
		if status.Analysis != nil && status.Analysis.Evidence.Crashes > 0 {
			t.Errorf("the status has an outdated count of crashes: %+v", status.Analysis.Evidence)
		}

		c.Unstage()
		c.After(time.Minute)
		wantNoWarning(c, situation.StateOK)

		crash(c, last, 1)
		c.After(time.Minute)
		wantNoWarning(c, situation.StateOK)

		enginetest.Stage(t, c.At("m1"), "1.2.0")
		c.After(time.Minute)
		wantNoWarning(c, situation.StateStaged)
	})

	enginetest.InBubble(t, "a second bad release", func(t *testing.T) {
		c := newObserved(t, withReadable(nil), []string{"m1"})
		crash(c, "m1", 3)
		c.After(15 * time.Minute)
		c.Unstage()

		c.MustUpgrade("1.2.0")
		c.After(30 * time.Second)
		crash(c, "m1", 3)
		c.After(15 * time.Minute)
		wantRolledBack(c, "1.2.0")

		c.Unstage()
		c.After(time.Minute)
		wantNoWarning(c, situation.StateOK)
	})

	enginetest.InBubble(t, "unstage does not hide a replaced binary", func(t *testing.T) {
		c := newObserved(t, withReadable(nil), []string{"m1"})
		c.After(time.Hour)
		c.Machines["m1"].Put("1.0.0")
		crash(c, "m1", 1)
		c.After(time.Minute)
		c.Unstage()

		if expected := c.Status().Members[0].Expected; expected != "1.1.0" {
			t.Errorf("the expected version is %q, want 1.1.0", expected)
		}
	})
}
