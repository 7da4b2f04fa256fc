package integrity_test

import (
	"fmt"
	"slices"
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

// After a cancellation in the leader's trial, the old voter keeps following the upgraded leader.
func TestOldVoterAfterACancellation(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	cancel := func(c *Replicated) {
		c.AwaitLine("m1", "leader.hands-over")
		c.After(time.Second)
		c.Unstage()
		c.After(time.Minute)
	}
	answersNewEntries := func(result error) App {
		app := App{Persist: persists}
		isNew := newEntries(&app)
		app.Apply = func(r *Replica, index uint64) (uint64, error) {
			if isNew(r, index) {
				return 0, result
			}
			return index, nil
		}
		return app
	}
	play(t, "it rejects new entries", answersNewEntries(errBroken), three, func(t *testing.T, c *Replicated) {
		cancel(c)
		wantDamaged(c, "m1")
		s := c.Status()
		next, warnings := situation.Of(&s, s.ObservedAt).Next, fmt.Sprint(situation.RollbackWarnings(&s))
		if strings.Contains(fmt.Sprint(next), "roll back") || !strings.Contains(next[0].Text, "install") ||
			!strings.Contains(warnings, "m1 rejects log entries") {
			t.Errorf("the status advises %v, and a rollback warns %s", next, warnings)
		}
		deploy(c, "1.1.0")
		c.WantEnd("", "", AllNew)
		if wantIntact(c); c.Status().Run.NoRollback == "" {
			t.Error("the next run has forgotten that a rollback loses writes")
		}
	})
	play(t, "it skips new entries", answersNewEntries(nil), three, func(t *testing.T, c *Replicated) {
		cancel(c)
		deploy(c, "1.1.0")
		c.WantEnd("", "", AllNew)
		wantIntact(c)
	})
	sharedErrors := App{Persist: persists, Apply: rejects(func(_ *Replica, i uint64) bool { return i%3 == 0 })}
	play(t, "all members reject the same entries", sharedErrors, three, func(t *testing.T, c *Replicated) {
		cancel(c)
		if s := c.Status(); damaged(c) != nil || s.Run.NoRollback != "" {
			t.Errorf("reported damaged: %v; run: %+v", damaged(c), s.Run)
		}
	})
}

// The leader was damaged by its own release, which says nothing about the next one.
func TestFixForADamagedLeaderHasItsTrials(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	var first *Replica
	app := miscountsIf(func(r *Replica) bool {
		if first == nil {
			first = r
		}
		return r == first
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
	restartSuccessor := func(t *testing.T, c *Replicated, skip ...string) {
		pauseAt := func(id string, d time.Duration) {
			c.AwaitLine(id, "member.rejoining")
			c.Must(c.At("m1").Pause(t.Context(), upgrade.PauseOptions{}))
			c.After(d)
		}
		pauseAt("m2", 11*time.Minute)
		c.Unstage()
		deploy(c, "1.2.0", skip...)
		pauseAt("m2", 12*time.Minute)
		c.At("m2").Kill(ErrKilled)
		c.After(time.Minute)
		if damaged(c) != nil {
			t.Errorf("reported damaged without a rollback: %v", damaged(c))
		}
	}
	play(t, "without analysis", App{Persist: persists}, three, func(t *testing.T, c *Replicated) {
		restartSuccessor(t, c, api.CheckCanary)
	})
	play(t, "then rolled back", App{Persist: persists}, three, func(t *testing.T, c *Replicated) {
		restartSuccessor(t, c)
		_, err := c.At("m1").Rollback(t.Context(), upgrade.RollbackOptions{Now: true})
		c.Must(err)
		c.Settles()
		c.Want(AllOld)
		if !slices.Equal(damaged(c), []string{"m2"}) {
			t.Errorf("reported damaged after the rollback: %v", damaged(c))
		}
	})
}
