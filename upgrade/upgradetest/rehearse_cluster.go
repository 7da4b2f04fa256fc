package upgradetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A clustered is the deployment of a cluster or fleet. It uses only what an operator has: commands and signals.
type clustered struct {
	*rehearser
	status      api.Status    // the latest status that was not stale
	oldDigest   string        // the digest of the old binary
	unreliable  map[bool]bool // whether the old version fails requests, as the leader (true) and as a follower
	mixed       bool          // the first upgrade has begun, and has not been resumed
	snapshotter *member       // the member that has taken a snapshot in the first upgrade; nil if none has
	undone      string        // the run that the rehearsal itself rolls back
}

// A memberError is a failure that only one member has shown.
type memberError struct {
	member *member
	error
}

func (e memberError) Error() string {
	return fmt.Sprintf("member %s at %s: %v", e.member.name, e.member.Addr, e.error)
}

func (e memberError) Unwrap() error { return e.error }

// start starts the members that are stopped, and waits until all are healthy and one serves a request. The first call
// also records the old binary's digest, and whether that binary already fails requests as a leader or follower, so that
// the new one is not blamed for it.
func (c *clustered) start() error {
	if err := c.startStopped(); err != nil {
		return err
	}
	_, err := c.failOver(c.server.Context(), 0)
	if err == nil && c.oldDigest == "" {
		c.oldDigest = c.row(c.server).Program
		c.unreliable = map[bool]bool{}
		for _, m := range c.members {
			if c.sendSeries(m) != nil {
				c.unreliable[m == c.leader()] = true
			}
		}
	}
	return err
}

// sendSeries sends requests to one member without retries, and returns the first error.
func (c *clustered) sendSeries(m *member) error {
	for i, begun := 0, time.Now(); i < seriesLength && time.Since(begun) < attemptTimeout; i++ {
		if err := c.request(m.Context(), m, attemptTimeout); err != nil {
			return err
		}
	}
	return nil
}

// startStopped starts every member that is not running, and waits until the cluster is healthy.
func (c *clustered) startStopped() error {
	var started []*member
	for _, m := range c.members {
		if m.running {
			continue
		}
		m.start()
		started = append(started, m)
		if c.joining && c.oldDigest == "" { // the next member needs a leader that admits it
			if err := c.await(settleTimeout, c.complete(len(started))); err != nil {
				return err
			}
		}
	}
	for _, m := range started {
		if err := m.awaitStart(settleTimeout, func() error { return nil }); err != nil {
			return cmp.Or(c.failure(), error(memberError{m, err}))
		}
	}
	return c.settle()
}

// upgrade installs the new version under traffic, or resumes the paused first upgrade.
func (c *clustered) upgrade() error {
	commands := [][]string{append([]string{"stage", "--yes", c.release}, c.upgradeFlags...), {"start", "--yes"}}
	if c.mixed {
		c.mixed, commands = false, [][]string{{"resume"}}
	}
	if err := c.serving(func() error { return c.run(c.finished, commands...) }); err != nil {
		return err
	}
	return cmp.Or(c.expectOldMembers(0), c.noteUpgrade(c.status))
}

// rollBack rolls the cluster back under traffic, and checks that all members run the old version again. It notes the
// upgrade's ID first, so that this rollback is not mistaken for an automatic one.
func (c *clustered) rollBack() error {
	c.undone = c.status.Run.ID

	// The command need not wait: run does, and explains a failure better.
	rollback := append([]string{"rollback", "--yes", "--watch=false"}, c.rollbackFlags...)
	if err := c.serving(func() error { return c.run(c.finished, rollback) }); err != nil {
		return err
	}
	return c.expectOldMembers(c.Members)
}

// run executes upgrade commands on the first member, and waits until done returns true and all members are healthy.
func (c *clustered) run(done func() bool, commands ...[]string) error {
	for _, args := range commands {
		if _, err := c.server.command(append(args, "--timeout", commandTimeout.String())...); err != nil {
			return errors.Join(c.failure(), err)
		}
	}
	err := c.await(commandTimeout, func() error {
		if !done() {
			return errors.New("the run makes no progress")
		}
		return nil
	})
	if err != nil {
		return err
	}
	return c.settle()
}

func (c *clustered) finished() bool { return c.status.Status == string(tracking.Finished) }

// expectOldMembers returns an error unless that many members run the old version. A run can skip members.
func (c *clustered) expectOldMembers(want int) error {
	if got := len(slices.DeleteFunc(slices.Clone(c.members), c.isNew)); got != want {
		return fmt.Errorf("%d members run the old version instead of %d", got, want)
	}
	return nil
}

// serving runs action under traffic. The client sends its requests to the members in turn, and retries on failure.
func (c *clustered) serving(action func() error) error {
	ctx, cancel := context.WithCancel(c.server.Context())
	defer cancel()
	sent, retries := 0, 0
	err := c.underTraffic(func() error {
		sent++
		failed, err := c.failOver(ctx, sent)
		retries += failed
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			cancel() // the step has failed, and each further request would take as long
		}
		return err
	}, func() error {
		err := action()
		if err != nil {
			cancel()
		}
		return err
	})
	c.summary += fmt.Sprintf(", %d retries", retries)
	return err
}

// failOver sends one request, to one member after another until it succeeds. It begins at the index first, and returns
// the number of failed attempts.
func (c *clustered) failOver(ctx context.Context, first int) (failed int, err error) {
	last := make([]error, len(c.members))
	served := servertest.Poll(callTimeout, func() bool {
		i := (first + failed) % len(c.members)
		if ctx.Err() != nil {
			return true
		}
		err := c.request(ctx, c.members[i], attemptTimeout)
		if err != nil {
			failed, last[i] = failed+1, fmt.Errorf("%s: %w", c.members[i].name, err)
		}
		return err == nil
	})
	if !served {
		return failed, fmt.Errorf("%v of attempts on all members:\n%w", callTimeout, errors.Join(last...))
	}
	return failed, ctx.Err()
}

// verify calls the user's Check function on every member that is in service. Members with the leader's version go
// first, so that the other version must then read the data that their checks have written.
func (c *clustered) verify(step string) error {
	leaderIsNew := c.isNew(c.leader())
	for _, isNew := range []bool{leaderIsNew, !leaderIsNew} {
		for _, m := range c.members {
			if c.isNew(m) != isNew || c.outdated(m) {
				continue
			}
			if err := c.verifyMember(step, m); err != nil {
				return err
			}
		}
	}
	if err := c.settle(); err != nil {
		return err
	}
	return c.checkSnapshot(step)
}

// verifyMember repeats Check until it passes, because the member may lag behind, or an election may intervene.
func (c *clustered) verifyMember(step string, m *member) error {
	attempt := func() error {
		if c.mixed && !c.unreliable[m == c.leader()] { // failOver hides a member that fails only some requests
			if err := c.sendSeries(m); err != nil {
				return err
			}
		}

		leader := c.leader()
		if leader != nil && c.outdated(leader) { // it may refuse all requests, and any member of a fleet can write
			leader = m
		}
		return c.check(step, m, leader)
	}
	end := time.Now().Add(callTimeout)
	first := attempt()
	for err, tries := first, 0; err != nil; tries++ {
		if err.Error() != first.Error() {
			err = fmt.Errorf("%w\nThe last attempt: %w", first, err)
		}
		if time.Now().After(end) {
			return memberError{m, err}
		}
		time.Sleep(backoff.Delay(tries, pollInterval, callTimeout/6))
		if cause := c.settle(); cause != nil {
			return errors.Join(cause, err)
		}
		err = attempt()
	}
	return nil
}

// outdated reports whether a member of a fleet has left service, as intended, because of an irreversible migration.
func (c *clustered) outdated(m *member) bool {
	return c.mixed && c.SkipRollback && c.row(m).NotServing == reasons.Outdated
}
