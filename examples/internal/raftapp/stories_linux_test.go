package main

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// with returns the test of story in a cluster with those switches and flags.
func with(story func(*cluster), switches string, flags ...string) func(*testing.T) {
	return func(t *testing.T) { story(newCluster(t, switches, flags...)) }
}

func TestStories(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	// During the leader's trial, the old voter must use up its starts, or the followers must fail totally. The
	// ConfirmTimeout keeps the canary's trial from taking a minute.
	forCrashes := []string{"-min-healthy=12s", "-confirm-timeout=25s"}
	forFailure := []string{"-min-healthy=25s", "-confirm-timeout=38s"}
	skips := join(earlyKind, unknownSkips, snapshots)
	cases{
		"old-voter-panics":            with(oldVoterCrashes, join(earlyKind, supervised), forCrashes...),
		"old-voter-exits":             with(oldVoterCrashes, join(earlyKind, supervised, unknownExits), forCrashes...),
		"old-voter-panics-watchdog":   with(oldVoterCrashes, earlyKind, forCrashes...),
		"old-voter-skips":             with(oldVoterSkips, skips),
		"old-voter-skips-no-checksum": with(oldVoterSkips, join(skips, noChecksum)),
		"old-voter-skips-on-disk":     with(oldVoterIsDamaged, join(skips, onDisk, replaySkipped)),
		"snapshot-panics":             with(snapshotCrashes, snapshotPanics),
		"snapshot-panics-supervised":  with(snapshotCrashes, join(snapshotPanics, supervised)),
		"persist-panics":              with(snapshotCrashes, persistPanics),
		"persist-panics-supervised":   with(snapshotCrashes, join(persistPanics, supervised)),
		"persist-fails":               with(persistHoldsTheRun, persistFails),
		"snapshot-fails":              with(snapshotIsRefused, snapshotFails),
		"forwarded-writes-fail":       with(followersFail, join(forwards, failsForwarded), forFailure...),
		"leadership-moves-back":       with(leadershipMovesBack, movesBack, "-min-healthy=8s"),
		"cold-start":                  with(coldStart, plain),
		"quorum-killed":               with(quorumKilled, plain),
		"quorum-frozen":               with(quorumFrozen, plain),
		"cold-start-sync-timeout":     with(coldStartWithSyncTimeout, plain, "-sync-timeout=1s"),
		"restart-with-slow-replay":    with(rollingRestart, slowReplay),
		"new-kind-after-commit":       with(newKindAfterCommit, gatedKind),
		"rollback-rejects-writes":     with(replayLosesWrites, join(earlyKind, unknownFails, duplicates, noChecksum)),
		"rollback-loses-writes":       with(rollbackLosesWrites, join(earlyKind, unknownSkips)),
	}.run(t, "rollback-loses-writes", "old-voter-panics", "snapshot-panics", "forwarded-writes-fail",
		"cold-start", "new-kind-after-commit", "quorum-frozen")
}

// The old voter crashes on the new leader's entries, so it starts its prepared binary.
func oldVoterCrashes(c *cluster) {
	c.upgrade()
	c.expectOutcome(finished)
	c.expectReplicas(newVersion)
	c.expectWarning("automatic rollback is off")
}

// The old voter skips the new leader's entries. It takes no snapshot, so its new binary applies them from the log.
func oldVoterSkips(c *cluster) {
	c.upgrade()
	c.expectOutcome(finished)
	c.expectReplicas(newVersion)
}

// The previous version drops the entries of the release, so its rollback stops at the first member, and is undone.
func rollbackLosesWrites(c *cluster) {
	c.upgrade()
	c.expectOutcome(finished)
	holdRollback(c)
	undoRollback(c)
}

// Without further writes, only the replay of the first member shows that.
func replayLosesWrites(c *cluster) {
	c.upgrade()
	c.expectOutcome(finished)

	c.clients.stop()
	holdRollback(c)

	c.startClients()
	undoRollback(c)
}

func holdRollback(c *cluster) {
	c.command("rollback", "--yes", "--watch=false")
	c.expectOutcome(held)
	if n := c.status.Versions[oldVersion]; n != 1 {
		c.Fatalf("%d members have rolled back, want one", n)
	}
}

func undoRollback(c *cluster) {
	c.command("rollback", "--yes", "--watch=false", "--to", newVersion)
	c.expectOutcome(rolledBack)
	c.expectReplicas(newVersion)
	c.expectSeverityOK()
}

// With a state on disk, the skipped entries are lost, and only the checksum shows that.
func oldVoterIsDamaged(c *cluster) {
	c.upgrade()
	c.settle()
	c.expectReplicas(newVersion, c.first.Label)
}

// One crash in the snapshot code rolls all members back, before the last old member restarts.
func snapshotCrashes(c *cluster) {
	c.upgrade()
	c.expectLeaderFailed()
	c.expectReplicas(oldVersion)
	if crashes, starts := count(crashed, c.members...), count(started, c.first); crashes != 1 || starts != 1 {
		c.Errorf("there were %d crashes, and %d starts of the first leader; want one of each", crashes, starts)
	}
}

func persistHoldsTheRun(c *cluster) {
	c.upgrade()
	c.expectOutcome(held)
	if runs := c.first.replica().Version; len(c.status.Alarms) == 0 || runs != oldVersion {
		c.Fatalf("the first leader runs %q, and the alarms are %+v; want %s and an alarm", runs, c.status.Alarms, oldVersion)
	}
	c.command("resume")
	c.expectOutcome(finished)
	c.expectReplicas(newVersion)
}

func snapshotIsRefused(c *cluster) {
	c.upgrade()
	c.expectOutcome(finished)
	c.expectReplicas(newVersion)
	c.expectWarning("snapshot")
}

// The new leader serves its own clients, but those of the followers fail. Leadership returns to the old voter.
func followersFail(c *cluster) {
	c.upgrade()
	c.expectOutcome(held)
	c.await("the old voter leads again", func() bool { return c.leader() == c.first })
	for _, m := range c.members {
		c.await("a write through "+m.Label+" succeeds", func() bool { return c.write(m) == http.StatusOK })
	}
	c.awaitWrites(15)
	c.expectOutcome(held)
	if r := c.first.replica(); !r.Leads || r.Version != oldVersion {
		c.Errorf("the old voter runs %q, and leads: %t; want it to lead with %s", r.Version, r.Leads, oldVersion)
	}
}

// The library does not fight the application for leadership.
func leadershipMovesBack(c *cluster) {
	others := func() int { return count(elected, c.members...) - count(elected, c.first) }
	before := others()
	c.during = func() {
		if n := others() - before; n > 3 {
			c.Fatalf("leadership was taken from the first leader %d times, want at most 3", n)
		}
	}
	c.upgrade()
	c.expectOutcome(finished)
	c.expectReplicas(newVersion)
	c.during()
	c.expectWarning("leader")
}

// A member that has never reached a leader stays unhealthy beyond the default SyncTimeout, yet the cluster can start.
func coldStart(c *cluster) {
	c.clients.stop()
	c.stopAll()
	lone := c.first
	c.start(lone)
	c.await("the lone member has opened raft", func() bool { return lone.replica().Version != "" })
	begun := time.Now()
	c.await("status reports the lost quorum", func() bool {
		out, _ := lone.Begin(lone.Upgrade("status"))()
		return strings.Contains(out, "There is no quorum: 1 of 3 voters")
	})
	if strings.Contains(lone.ServerLog(), "serving with local state") {
		c.Error("status has waited for the end of SyncTimeout")
	}

	c.await("the lone member answers 503 after the default SyncTimeout", func() bool {
		late, code := time.Since(begun) > 12*time.Second, lone.health()
		if code == http.StatusOK {
			c.Fatalf("the lone member is healthy after %v", time.Since(begun))
		}
		return late && code == http.StatusServiceUnavailable
	})
	results := map[string]func() (string, int){}
	if out := c.first.Expect(c.first.Upgrade("status"))(7); !strings.Contains(out, "There is no quorum: 1 of 3 voters") {
		c.Errorf("status does not report the lost quorum:\n%s", out)
	}
	for _, name := range []string{"history", "check", "plan", "pause", "resume"} {
		results[name] = lone.Begin(lone.Upgrade(name, "-o", "json"))
	}
	for name, result := range results {
		if out, code := result(); code != 7 || !strings.Contains(out, "start the other members") {
			c.Errorf("%s does not explain the wait: exit code %d:\n%s", name, code, out)
		}
	}
	for _, m := range c.members {
		if m != lone {
			c.start(m)
		}
	}
	c.awaitHealthy()
}

func coldStartWithSyncTimeout(c *cluster) {
	c.clients.stop()
	c.stopAll()
	c.start(c.first)
	c.await("the lone member is healthy", func() bool { return c.first.health() == http.StatusOK })
}

// Each replay takes longer than ConfirmTimeout, and its progress extends that limit.
func rollingRestart(c *cluster) {
	c.first.Timeout = 3 * time.Minute
	c.command("restart", "--yes", "--watch")
	if n := count(started, c.members...); n != 2*len(c.members) {
		c.Errorf("there were %d starts, want two of each member", n)
	}
	c.expectReplicas(oldVersion)
}

// The recipe of feature.go. The old binary would panic on an entry of the new kind.
func newKindAfterCommit(c *cluster) {
	expectKind := func(kind string) { // of the latest acknowledged write, on all members
		c.Helper()
		c.await("all members apply entries of the kind "+kind, func() bool {
			c.awaitWrites(1)
			acked := c.clients.acknowledged()
			c.awaitWrites(3) // followers apply an entry later than the leader
			ok := true
			for _, m := range c.members {
				ok = ok && m.replica().Items[acked[len(acked)-1]].Kind == kind
			}
			return ok
		})
	}
	c.upgrade()
	c.expectOutcome(finished)
	expectKind(oldKind)
	c.command("rollback", "--yes", "--watch=false")
	c.expectOutcome(rolledBack)
	c.upgrade()
	c.expectOutcome(finished)
	expectKind(oldKind)
	c.command("commit", "--yes")
	expectKind(newKind)
	c.snapshotAll()
	c.stopAll()
	c.start(c.members...)
	c.awaitHealthy()
	expectKind(newKind)
	c.expectReplicas(newVersion)
	c.expectSeverityOK()
	if n := count(crashed, c.members...); n > 0 {
		c.Errorf("members have crashed %d times", n)
	}
}
