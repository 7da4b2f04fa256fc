package integrity_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// deploy stages version, and starts its upgrade ten seconds later.
func deploy(c *Replicated, version string, skip ...string) {
	c.T.Helper()
	Stage(c.T, c.At("m1"), version)
	c.After(10 * time.Second)
	_, err := c.At("m1").Start(c.Ctx, upgrade.StartOptions{Skip: skip})
	c.Must(err)
}

// cancelInLeaderTrial cancels the run just after m1 has transferred leadership, and lets a minute pass.
func cancelInLeaderTrial(c *Replicated) {
	c.AwaitLine("m1", "leader.hands-over")
	c.After(time.Second)
	c.Unstage()
	c.After(time.Minute)
}

// After a cancellation in the leader's trial, the old voter keeps following the upgraded leader.
func TestOldVoterAfterACancellation(t *testing.T) {
	tiertest.Need(t, tiertest.CI)

	play(t, "it rejects new entries", droppingNewEntries(App{}, errBroken), three, func(t *testing.T, c *Replicated) {
		cancelInLeaderTrial(c)
		wantDamaged(c, "m1")

		// The status advises to install the release rather than to roll back.
		status := c.Status()
		next := situation.Of(&status, status.ObservedAt).Next
		if strings.Contains(fmt.Sprint(next), "roll back") || !strings.Contains(next[0].Text, "install") {
			t.Errorf("the status advises %v, want an installation first, and no rollback", next)
		}
		const wantWarning = "m1 rejects log entries"
		if got := fmt.Sprint(situation.RollbackWarnings(&status)); !strings.Contains(got, wantWarning) {
			t.Errorf("a rollback warns %s, want %q", got, wantWarning)
		}

		// That heals m1.
		deploy(c, "1.1.0")
		c.WantEnd("", "", AllNew)
		wantIntact(c)
		if c.Status().Run.NoRollback == "" {
			t.Error("the next run has forgotten that a rollback loses writes")
		}
	})

	play(t, "it skips new entries", droppingNewEntries(App{}, nil), three, func(t *testing.T, c *Replicated) {
		cancelInLeaderTrial(c)

		deploy(c, "1.1.0")

		c.WantEnd("", "", AllNew)
		wantIntact(c)
	})

	sharedErrors := App{Persist: persists, Apply: rejects(everyThird)}
	play(t, "all members reject the same entries", sharedErrors, three, func(t *testing.T, c *Replicated) {
		cancelInLeaderTrial(c)

		wantNoneReported(c)
		if got := c.Status().Run.NoRollback; got != "" {
			t.Errorf("a rollback is forbidden because %q, want it allowed", got)
		}
	})
}

// The leader was damaged by its own release, which says nothing about the next one.
func TestFixForADamagedLeaderHasItsTrials(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	var firstLeader *Replica
	app := miscountsIf(func(r *Replica) bool {
		if firstLeader == nil {
			firstLeader = r
		}
		return r == firstLeader
	})

	play(t, "", app, three, func(t *testing.T, c *Replicated) {
		c.After(3 * time.Minute)
		wantDamaged(c, "m2")
		c.Unstage()
		c.AwaitRemoved()

		deploy(c, "1.2.0")

		c.WantEnd("", "", "m1 1.2.0, m2 1.2.0, m3 1.2.0")
		c.TranscriptHas("leader.accepted", "accepted as the leader")
		c.TranscriptHas("snapshot.taken", "1.2.0")
		wantIntact(c)
	})
}

// An unproven release has taken snapshots. Its successor is accepted, and restarts before it has run on all members.
func TestNextReleaseIsNoRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	restartSuccessor := func(c *Replicated, skip ...string) {
		// 1.1.0 runs on m2 for longer than its snapshots are refused.
		pauseAtTrialOf(c, "m2")
		c.After(11 * time.Minute)
		c.Unstage()

		// So does 1.2.0, which then restarts.
		deploy(c, "1.2.0", skip...)
		pauseAtTrialOf(c, "m2")
		c.After(12 * time.Minute)
		c.At("m2").Kill(ErrKilled)
		c.After(time.Minute)
	}

	play(t, "without analysis", App{Persist: persists}, three, func(t *testing.T, c *Replicated) {
		restartSuccessor(c, api.CheckCanary)
		wantNoneReported(c)
	})

	play(t, "then rolled back", App{Persist: persists}, three, func(t *testing.T, c *Replicated) {
		restartSuccessor(c)
		wantNoneReported(c)

		rollBackNow(c)
		wantReported(c, "m2")
	})
}
