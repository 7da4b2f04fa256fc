package upgradetest

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
)

const oldLeaderStep, newLeaderStep = "old leader", "new leader"

// Advice for failures in the steps with mixed versions.
const (
	failsAsFollower = "The new version fails as a follower. It must start, and apply and serve what the old version writes."
	appliesWrongly  = "The new version applies wrongly what the old version writes: its data differs from the old leader's."
	failsAsLeader   = "The new version fails as the leader."
	unreadable      = "The old version cannot read what the new version writes. Change the format in two releases: " +
		"the first reads the new format, and the second writes it."
)

var errFixedLeader = errors.New("the same member leads after its restart, so the versions cannot change roles")

// mix pauses the upgrade before the last member, and checks the cluster with a leader of each version.
// The leader goes last, so a single restart normally passes leadership from the old version to the new one.
func (c *clustered) mix() {
	c.server.Helper()
	c.mixed = true
	c.step(oldLeaderStep, failsAsFollower, func() error {
		paused := func() bool { return c.status.Paused != nil && c.expectOldMembers(1) == nil && !c.anyOnTrial() }
		return c.serving(func() error {
			return c.run(paused, append([]string{"stage", "--yes", c.release}, c.upgradeFlags...),
				[]string{"start", "--yes", "--pause-after", strconv.Itoa(c.Members - 1)})
		})
	}, func(step string) error { return c.verifyUnder(step, false) })
	c.step(newLeaderStep, failsAsLeader, c.settle, func(step string) error { return c.verifyUnder(step, true) })
}

// anyOnTrial reports whether a member may still roll back its new binary.
func (c *clustered) anyOnTrial() bool {
	return slices.ContainsFunc(c.members, func(m *member) bool { return c.row(m).PutBackAt != nil })
}

// verifyUnder checks all members under a leader of the new version if wantNew is set, and otherwise of the old one. It
// restarts the leader until that version has led throughout the checks.
func (c *clustered) verifyUnder(step string, wantNew bool) error {
	if slices.ContainsFunc(c.members, c.outdated) {
		c.summary += ", NOT TESTED: the migration has taken the old version out of service"
		return c.verify(step)
	}
	attempts, unchanged := 10*c.Members, 0
	for range attempts {
		leader := c.leader()
		if c.isNew(leader) == wantNew {
			err := c.verify(step)
			now := c.leader()
			// Repeat the checks if the other version now leads, unless they failed under a new leader or the cluster
			// failed.
			if now == nil || c.isNew(now) == wantNew || err != nil && (wantNew || c.failure() != nil) {
				return err
			}
			continue
		}
		err := c.serving(func() error { return c.restartLeader(leader) })
		unchanged++
		if c.leader() != leader {
			unchanged = 0
		}
		if err == errFixedLeader || err == nil && unchanged == 3 { // not errors.Is: requests may have failed too
			c.summary += ", NOT TESTED: " + errFixedLeader.Error()
			return c.verify(step)
		} else if err != nil {
			return err
		}
	}
	return fmt.Errorf("that version has not gained and kept leadership in %d attempts", attempts)
}

// restartLeader forces a change of leader: it stops the leader, and starts it again once another member has taken over.
// It returns errFixedLeader if leadership does not move even then.
func (c *clustered) restartLeader(leader *member) error {
	leader.stop()
	err := c.await(callTimeout, func() error {
		switch c.leader() {
		case nil:
			return errors.New("no other member has become the leader")
		case leader:
			return errFixedLeader
		}
		return nil
	})
	fixed := errors.Is(err, errFixedLeader)
	if err != nil && !fixed {
		return err
	}
	if err := c.startStopped(); err != nil {
		return err
	}
	if fixed && c.leader() == leader {
		return errFixedLeader
	}
	time.Sleep(mixedTraffic)
	return c.settle()
}

// explain returns advice for a failed step, followed by the cluster's status. It infers the release's likely fault from
// the version and role of the member that failed.
func (c *clustered) explain(step string, err error, advice string) string {
	var failed memberError
	errors.As(err, &failed)
	switch {
	case failed.error == errRestore:
		advice = "Each version must restore the snapshots of the new one. Change their format in two releases."
	case c.leaderFailed():
		advice = failsAsLeader
	case failed.error == errCrashed && step == newLeaderStep:
		advice = "The new version probably fails as the leader, since it has crashed only now. See its output below."
	case failed.error == errCrashed, failed.error == errExited && !c.mixed && c.oldDigest != "":
		advice = "Find the cause in that member's output below."
	case c.oldDigest == "":
		advice += " The members need distinct IDs and each other's addresses to elect a leader."
	case failed.member == nil || !c.mixed:
	case step == oldLeaderStep && c.row(failed.member).Damaged != "":
		advice = appliesWrongly
	case !c.isNew(failed.member) && c.row(failed.member).Turn == nil:
		advice = unreadable
	case step == oldLeaderStep && errors.Is(failed.error, errCheck):
		advice = appliesWrongly
	}
	for _, m := range c.members {
		if len(m.Processes()) == 0 {
			continue
		}
		if _, err := m.status(); err == nil {
			status, _ := m.Begin(m.Upgrade("status", "--timeout", "10s"))()
			return advice + "\n\n" + status
		}
	}
	return advice
}
