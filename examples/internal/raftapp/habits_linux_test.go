package main

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

var habits = []string{
	onDisk, replaySkipped, replayFails, duplicates, inStruct, forwards, snapshots, slowRestore, slowReplay, warmsUp, failOver,
}

// plain is the name of the case without habits.
const plain = "plain"

func join(switches ...string) string { return strings.Join(switches, "+") }

// A release with identical code finishes, whatever the habits of the server and its clients.
func TestIdenticalCode(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	identical := func(switches ...string) func(*testing.T) {
		return func(t *testing.T) {
			c := newCluster(t, join(switches...))
			before := count(elected, c.members...)
			c.upgrade()
			c.expectOutcome(finished)
			c.expectReplicas(newVersion)
			c.expectSeverityOK()
			if n := count(elected, c.members...) - before; n != 1 {
				t.Errorf("leadership changed %d times, want once", n)
			}
			if len(c.alarms) > 0 || len(c.clients.missed) > 0 {
				t.Errorf("there were %d alarms, and healthy members missed the old keys %q", len(c.alarms), c.clients.missed)
			}
		}
	}
	all := cases{
		plain:    identical(),
		compacts: identical(compacts),
		// These three cover all habits.
		"database":    identical(onDisk, replaySkipped, replayFails, duplicates, slowReplay),
		"large-state": identical(snapshots, slowRestore, failOver),
		"scheduler":   identical(forwards, warmsUp, inStruct),
	}
	for i, a := range habits {
		for _, b := range habits[i+1:] {
			all[join(a, b)] = identical(a, b)
		}
	}
	all.run(t, "database", "large-state", "scheduler")
}

// No habit keeps a rollback to identical code from finishing, with or without a checksum.
func TestRollbackToIdenticalCode(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	upAndBack := func(c *cluster) {
		c.upgrade()
		c.expectOutcome(finished)
		c.command("rollback", "--yes", "--watch=false")
		c.expectOutcome(rolledBack)
		c.expectReplicas(oldVersion)
		c.expectSeverityOK()
		if len(c.alarms) > 0 {
			c.Errorf("there were %d alarms", len(c.alarms))
		}
	}

	// Without a checksum, only an operator can know that the errors of a replay are harmless.
	backWithResume := func(c *cluster) {
		c.upgrade()
		c.expectOutcome(finished)
		c.first.Expect(c.first.Upgrade("rollback", "--yes", "--watch"))(upgradecmd.CodeAlarm)
		c.command("resume")
		c.expectOutcome(rolledBack)
		c.expectReplicas(oldVersion)
		c.expectSeverityOK()
	}

	all := cases{"database": with(backWithResume, join(onDisk, replayFails, duplicates, noChecksum))}
	for _, habit := range habits {
		all[habit] = with(upAndBack, habit)
		all[join(habit, noChecksum)] = with(upAndBack, join(habit, noChecksum))
	}
	all[join(replayFails, noChecksum)] = with(backWithResume, join(replayFails, noChecksum))
	all.run(t, "database")
}

// A release that fails every write as the leader is rolled back with every habit, and no write is lost.
func TestBadLeader(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	all := cases{}
	for _, switches := range append([]string{plain, join(replaySkipped, duplicates)}, habits...) {
		all[switches] = func(t *testing.T) {
			c := newCluster(t, join(switches, failsWrites))
			c.upgrade()
			c.expectLeaderFailed()
			c.expectReplicas(oldVersion)
		}
	}
	all.run(t)
}

// A release whose Apply rejects entries is stopped, and any damage that remains is reported.
func TestBadReplica(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	healed := func(c *cluster) { // the canary rolls back, and applies the rejected entries from the log
		c.expectOutcome(failed)
		c.expectReplicas(oldVersion)
	}
	damaged := func(c *cluster) { // the canary rolls back, but its state on disk counts the rejected entries as applied
		c.expectOutcome(failed)
		if canary := c.status.Run.FailedMember; canary == nil {
			c.Fatal("the run has failed on no member")
		} else if c.expectReplicas(oldVersion, *canary); c.differences(c.members...) == "" {
			c.Error("an intact replica is reported as damaged")
		}
	}
	all := cases{}
	for switches, expect := range map[string]func(*cluster){
		plain: healed, onDisk: healed, replaySkipped: damaged, replayFails: damaged, duplicates: healed, inStruct: healed,
		forwards: healed, snapshots: healed, slowRestore: healed, slowReplay: healed, warmsUp: healed, failOver: healed,
		compacts: healed,

		join(onDisk, replaySkipped):                        damaged,
		join(onDisk, replaySkipped, noChecksum):            damaged,
		join(inStruct, noChecksum, snapshots, writeOnly):   healed,
		join(inStruct, noChecksum, rejectsSome, writeOnly): healed,
	} {
		all[switches] = func(t *testing.T) {
			if !strings.Contains(switches, rejectsSome) {
				switches = join(switches, rejectsAll)
			}
			c := newCluster(t, switches)
			c.upgrade()
			expect(c)
		}
	}
	all.run(t, replaySkipped, compacts)
}
