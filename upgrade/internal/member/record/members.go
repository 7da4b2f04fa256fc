package record

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// excludedInterval is the time between health checks of a member that a run excludes.
const excludedInterval = 10 * time.Second

// Members returns the members of the cluster. While run is in progress, the health of the members that it excludes is
// checked only rarely, because a hanging member would delay every step. Once the excluded members recover, they count
// toward the quorum like any other.
func (r *Record) Members(ctx context.Context, run *runstate.Run) ([]cluster.Member, error) {
	hasExcluded := run.Status == tracking.Working && len(run.Forgotten) > 0
	if !hasExcluded {
		return r.listMembers(ctx)
	}
	if !r.excludedDue() { // the excluded members were checked recently
		return r.listMembers(r.ignoringExcluded(ctx, run))
	}

	// A check of the excluded members is due, so let the cluster check all members.
	members, err := r.listMembers(ctx)
	if err != nil {
		return members, err
	}

	// Remember whether all excluded members are healthy. If so, excludedDue permits a check on every call.
	r.mu.Lock()
	defer r.mu.Unlock()
	r.excludedHealthy = !slices.ContainsFunc(members, func(m cluster.Member) bool {
		return !m.Healthy && slices.Contains(run.Forgotten, string(m.ID))
	})
	return members, nil
}

// listMembers asks the cluster for its members and their health.
func (r *Record) listMembers(ctx context.Context) ([]cluster.Member, error) {
	members, err := r.c.Cluster.Members(ctx)
	if err != nil {
		return members, fmt.Errorf("upgrade: members: %w", err)
	}
	return members, nil
}

// ignoringExcluded returns a context in which the cluster does not check the other members that run excludes.
func (r *Record) ignoringExcluded(ctx context.Context, run *runstate.Run) context.Context {
	for _, id := range run.Forgotten {
		if id != r.c.Self {
			ctx = cluster.Ignore(ctx, cluster.MemberID(id))
		}
	}
	return ctx
}

// excludedDue reports whether it is time to check the health of the members that the run excludes. If so, it restarts
// the interval. The checks are rate-limited only while one of them is unhealthy, since a hanging member would delay
// every step.
func (r *Record) excludedDue() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	due := r.excludedHealthy || time.Since(r.excludedAskedAt) >= excludedInterval
	if due {
		r.excludedAskedAt = time.Now()
	}
	return due
}
