package bake_test

import (
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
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
		c.RollsBack("m1", upgrade.RollbackOptions{By: "admin"})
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

		c.Must(c.At("m1").Commit(c.Ctx, upgrade.CommitOptions{}))
		c.After(time.Minute)
		wantRolledBack(c, "")
	})
}
