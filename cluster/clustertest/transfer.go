package clustertest

import (
	"context"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/cluster"
)

// other returns a member other than h, or h if it is the only one.
func (g group) other(h cluster.Membership) cluster.Membership {
	for _, o := range g.handles {
		if o.Self() != h.Self() {
			return o
		}
	}
	return h
}

// wantStableLeader checks that id remains the leader in every view for g.quiet.
func (g group) wantStableLeader(ctx context.Context, id cluster.MemberID) error {
	return g.keepChecking(g.quiet/20, func() error {
		all, err := g.views(ctx)
		if err != nil {
			return err
		}
		for _, v := range all {
			if now := v.leader(); now != id {
				return fmt.Errorf("%s led, and now %s sees leader %q", id, v.of.Self(), now)
			}
		}
		return nil
	})
}

// transferOnFollower checks that TransferLeadership does nothing on members that do not lead.
func transferOnFollower(ctx context.Context, g group) error {
	leader, err := g.awaitLeader(ctx)
	if err != nil {
		return nil // another clause reports a missing leader
	}
	for _, h := range g.handles {
		if h.Self() == leader.Self() {
			continue
		}
		for _, to := range g.handles {
			if err := h.TransferLeadership(ctx, to.Self()); err != nil {
				return fmt.Errorf("TransferLeadership of %s, which does not lead: %w", h.Self(), err)
			}
		}
	}
	return g.wantStableLeader(ctx, leader.Self())
}

// transfer checks that TransferLeadership either moves leadership, or reports errors.ErrUnsupported and changes
// nothing.
func transfer(ctx context.Context, g group) error {
	leader, err := g.awaitLeader(ctx)
	if err != nil || len(g.handles) == 1 {
		return nil // other clauses cover these cases
	}
	err = leader.TransferLeadership(ctx, g.other(leader).Self())
	if errors.Is(err, errors.ErrUnsupported) {
		if err := g.wantStableLeader(ctx, leader.Self()); err != nil {
			return fmt.Errorf("after errors.ErrUnsupported: %w", err)
		}
		return nil
	}
	if err != nil {
		return fmt.Errorf("TransferLeadership of %s: %w", leader.Self(), err)
	}
	// The old leader's own view must change at once, since nil means that it no longer leads.
	members, err := leader.Members(ctx)
	if err != nil {
		return err
	}
	if now := (view{leader, members}).leader(); now == leader.Self() {
		return fmt.Errorf("TransferLeadership of %s returned nil, and it still leads", now)
	}
	return g.until(ctx, func(all []view) error {
		for _, v := range all {
			if now := v.leader(); now == "" || now == leader.Self() {
				return fmt.Errorf("%s let go, and %s sees leader %q", leader.Self(), v.of.Self(), now)
			}
		}
		return nil
	})
}

// transferLasts checks that a leader that has stepped down does not reclaim leadership.
func transferLasts(ctx context.Context, g group) error {
	old, err := g.awaitLeader(ctx)
	if err != nil || len(g.handles) == 1 || old.TransferLeadership(ctx, g.other(old).Self()) != nil {
		return nil // other clauses cover these cases
	}
	if now, err := g.awaitLeader(ctx); err != nil || now.Self() == old.Self() {
		return nil // likewise
	}
	return g.keepChecking(g.quiet/20, func() error {
		members, err := old.Members(ctx)
		if err != nil {
			return err
		}
		if (view{old, members}).leader() == old.Self() {
			return fmt.Errorf("%s let go and leads again", old.Self())
		}
		return nil
	})
}

// transferToItself checks that a leader's transfer to itself changes nothing, and correctly predicts whether a real
// transfer is supported.
func transferToItself(ctx context.Context, g group) error {
	leader, err := g.awaitLeader(ctx)
	if err != nil || len(g.handles) == 1 {
		return nil // other clauses cover these cases
	}
	could := leader.TransferLeadership(ctx, leader.Self())
	if could != nil && !errors.Is(could, errors.ErrUnsupported) {
		return fmt.Errorf("TransferLeadership of %s to itself: %w", leader.Self(), could)
	}
	if err := g.wantStableLeader(ctx, leader.Self()); err != nil {
		return fmt.Errorf("after a transfer to itself, which returned %v: %w", could, err)
	}
	err = leader.TransferLeadership(ctx, g.other(leader).Self())
	if can := !errors.Is(err, errors.ErrUnsupported); (err == nil || !can) && can != (could == nil) {
		return fmt.Errorf("TransferLeadership of %s to itself = %v, and to another member = %v", leader.Self(), could, err)
	}
	return nil
}

// transferWithoutPeers checks that a transfer in a cluster of one reports errors.ErrUnsupported.
func transferWithoutPeers(ctx context.Context, g group) error {
	if len(g.handles) > 1 {
		return nil
	}
	only, err := g.awaitLeader(ctx)
	if err != nil {
		return nil // another clause reports a missing leader
	}
	if err := only.TransferLeadership(ctx, only.Self()); !errors.Is(err, errors.ErrUnsupported) {
		return fmt.Errorf("TransferLeadership of the only member = %v, want errors.ErrUnsupported", err)
	}
	return nil
}

// errCause is the cause with which the checks cancel a context.
var errCause = errors.New("the caller has changed its mind")

// cancelled checks that every call with a cancelled context returns the cause.
func cancelled(ctx context.Context, g group) error {
	ctx, cancel := context.WithCancelCause(ctx)
	cancel(errCause)
	for _, h := range g.handles {
		for call, f := range map[string]func() error{
			"Members":            func() error { _, err := h.Members(ctx); return err },
			"Sync":               func() error { return h.Sync(ctx) },
			"TransferLeadership": func() error { return h.TransferLeadership(ctx, g.other(h).Self()) },
		} {
			if err := g.bounded(f); !errors.Is(err, errCause) {
				return fmt.Errorf("%s of %s with a context that is done = %w, want its cause", call, h.Self(), err)
			}
		}
	}
	return nil
}

// transferCancelled checks that a transfer with a cancelled context does not change the leader.
func transferCancelled(ctx context.Context, g group) error {
	leader, err := g.awaitLeader(ctx)
	if err != nil {
		return nil // another clause reports a missing leader
	}
	gone, cancel := context.WithCancelCause(ctx)
	cancel(errCause)
	_ = leader.TransferLeadership(gone, g.other(leader).Self()) // another clause checks the result
	return g.wantStableLeader(ctx, leader.Self())
}
