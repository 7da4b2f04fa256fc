package clustertest

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
)

// isVictim reports whether m is the member into which the test has injected a fault.
func (in incident) isVictim(m cluster.Member) bool { return m.ID == in.victim.Self() }

// unreachable checks that the other members list the stopped or cut-off member (the victim) as an unhealthy voter, and
// each other as healthy.
func (in incident) unreachable(ctx context.Context) error {
	wrong := func(m cluster.Member) bool { return !m.Voter || m.Healthy == in.isVictim(m) }
	return in.rest.until(ctx, func(all []view) error {
		for _, v := range all {
			if len(v.members) != len(all)+1 || slices.ContainsFunc(v.members, wrong) {
				return fmt.Errorf("%s is unreachable, and %s sees %+v", in.victim.Self(), v.of.Self(), v.members)
			}
		}
		return nil
	})
}

// failover checks that, while one member is stopped or cut off, the others agree on a leader among themselves.
func (in incident) failover(ctx context.Context) error {
	_, err := in.rest.awaitLeader(ctx)
	return err
}

// majoritySyncs checks that, while one member is stopped or cut off, Sync eventually succeeds on all others.
func (in incident) majoritySyncs(ctx context.Context) error {
	return in.rest.retry(ctx, func(ctx context.Context) error { return syncs(ctx, in.rest) })
}

// isolatedView checks that Members on the cut-off victim fails or shows no healthy peer, and does not hang.
func (in incident) isolatedView(ctx context.Context) error {
	return in.rest.retry(ctx, func(ctx context.Context) error {
		members, err := in.victim.Members(ctx)
		if errors.Is(err, errHangs) || err != nil && ctx.Err() != nil {
			return fmt.Errorf("Members of %s: %w", in.victim.Self(), err)
		}
		if slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Healthy && !in.isVictim(m) }) {
			return fmt.Errorf("%s is cut off, and sees %+v", in.victim.Self(), members)
		}
		return nil
	})
}

// sync calls Sync on the member with the injected fault. That call may rightly block, so its context soon expires, with
// a cause that callers can recognize.
func (in incident) sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, in.rest.quiet, errCause)
	defer cancel()
	return in.rest.bounded(func() error { return in.victim.Sync(ctx) })
}

// isolatedSync checks that Sync on the cut-off victim fails, and does not hang.
func (in incident) isolatedSync(ctx context.Context) error {
	if err := in.sync(ctx); err == nil || errors.Is(err, errHangs) {
		return fmt.Errorf("Sync of %s = %v, want an error by the time ctx is done", in.victim.Self(), err)
	}
	return nil
}

// stalledView checks that Members works on a member that responds but has stopped applying the log. That member must
// also declare that its data are a replica (Member.Replicated).
func (in incident) stalledView(ctx context.Context) error {
	return in.rest.retry(ctx, func(ctx context.Context) error {
		members, err := in.victim.Members(ctx)
		if i := slices.IndexFunc(members, in.isVictim); i < 0 || !members[i].Replicated {
			return fmt.Errorf("Members of %s = %+v, %v", in.victim.Self(), members, err)
		}
		return nil
	})
}

// stalledSync checks that Sync blocks until its context is done on a member that has stopped applying the log. It
// retries on a leader, whose entry may not be committed yet, and after errors such as those of an election.
func (in incident) stalledSync(ctx context.Context) error {
	var early error
	err := in.rest.retry(ctx, func(ctx context.Context) error {
		switch err := in.sync(ctx); {
		case err == nil && !in.led:
			early = fmt.Errorf("Sync of %s = nil, although it has not applied the last entry", in.victim.Self())
		case !errors.Is(err, errCause):
			return fmt.Errorf("Sync of %s = %v, want an error that wraps context.Cause(ctx)", in.victim.Self(), err)
		}
		return nil
	})
	return errors.Join(early, err)
}
