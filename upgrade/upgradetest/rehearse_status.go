package upgradetest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// await polls the status until pending returns nil, or the cluster has failed. The timeout begins anew whenever a
// member changes its version.
func (c *clustered) await(timeout time.Duration, pending func() error) error {
	for end, asked := time.Now().Add(timeout), 0; ; time.Sleep(pollInterval) {
		for !c.members[asked%c.Members].running {
			asked++
		}
		status, err := c.members[asked%c.Members].status()
		if err == nil && status.Stale {
			err = errors.New("the cluster does not answer")
		}
		if err != nil {
			asked++
		} else {
			if !maps.Equal(status.Versions, c.status.Versions) {
				end = time.Now().Add(timeout)
			}
			c.status = status
			err = pending()
		}
		if failure := c.failure(); failure != nil || err == nil {
			return failure
		}
		if time.Now().After(end) {
			return fmt.Errorf("after %v, %w", timeout, err)
		}
	}
}

// failure returns an error if the cluster has failed permanently: a member has exited, crashed or is damaged, or the
// run has failed or is rolled back unexpectedly.
func (c *clustered) failure() error {
	for _, m := range c.members {
		crashed := m.Crashed()
		if m.exited() {
			return memberError{m, errExited}
		} else if crashed {
			return memberError{m, errCrashed}
		}
		if why := c.row(m).Damaged; why != "" {
			return memberError{m, fmt.Errorf("its replica is damaged: %s", why)}
		}
	}
	switch run := c.status.Run; {
	case c.status.Status == string(tracking.Failed):
		return fmt.Errorf("the run has failed: %s", *c.status.FinalState)
	case c.status.Analysis != nil && c.status.Analysis.Held:
		return fmt.Errorf("canary analysis has an alarm: %s", c.status.Analysis.Alarm)
	case run != nil && run.RollbackOf != nil && *run.RollbackOf != c.undone:
		return fmt.Errorf("a rollback was started by %s", run.StartedBy)
	}
	return nil
}

// leaderFailed reports whether the upgrade was stopped because the new version failed while it led the cluster. Either
// the run gives that reason or, outside a fleet, a rollback has begun that the rehearsal did not request.
func (c *clustered) leaderFailed() bool {
	run := c.status.Run
	return run != nil && (run.Reason != nil && *run.Reason == reasons.LeaderFailed ||
		run.RollbackOf != nil && *run.RollbackOf != c.undone && c.status.Fleet == nil)
}

// settle waits until all members are healthy, and one of them leads.
func (c *clustered) settle() error {
	return c.await(settleTimeout, func() error {
		if err := c.complete(c.Members)(); err != nil {
			return err
		}
		for _, m := range c.members {
			if row := c.row(m); !row.Healthy || row.Program == "" || row.NotServing != "" && !c.outdated(m) {
				return memberError{m, errors.New("it is not healthy")}
			}
		}
		// Check for an alarm now, because resuming the run would overrule it.
		if analysis := c.status.Analysis; c.mixed && analysis != nil && analysis.Alarm != "" {
			return fmt.Errorf("canary analysis has an alarm: %s", analysis.Alarm)
		}
		if c.leader() == nil {
			return errors.New("the leader is not a member of this rehearsal")
		}
		return nil
	})
}

// complete returns a condition for await, which passes once the cluster has n members and a leader.
func (c *clustered) complete(n int) func() error {
	return func() error {
		if got := len(c.status.Members); got != n {
			return fmt.Errorf("the number of members is %d instead of %d. Give each member its own ID, {member}, and either "+
				"its peers, such as {peers:{member}={host}:7000}, or a database that no other server uses", got, n)
		}
		if !slices.ContainsFunc(c.status.Members, leads) {
			return errors.New("no member leads")
		}
		return nil
	}
}

func leads(row api.StatusMember) bool { return row.Role == "leader" || row.Role == "single" }

// row returns the entry for m in the latest status, or the zero value if there is none.
func (c *clustered) row(m *member) api.StatusMember {
	if i := slices.IndexFunc(c.status.Members, func(row api.StatusMember) bool { return row.ID == m.id }); i >= 0 {
		return c.status.Members[i]
	}
	return api.StatusMember{}
}

// isNew reports whether m runs the new version, according to the latest status.
func (c *clustered) isNew(m *member) bool {
	digest := c.row(m).Program
	return digest != "" && digest != c.oldDigest
}

// leader returns the leader in the latest status. It returns nil if there is none, which cannot happen after settle.
func (c *clustered) leader() *member {
	if i := slices.IndexFunc(c.members, func(m *member) bool { return leads(c.row(m)) }); i >= 0 {
		return c.members[i]
	}
	return nil
}
