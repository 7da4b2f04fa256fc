package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/wait"
)

// A starting member keeps its clients waiting while it would serve them from old data, or with a binary that is too old
// for the data. Its port is already open, so they queue instead of being refused.

const (
	// maxHold is how long after the start of the process clients may wait. A server must not be killed for starting
	// slowly, and systemd allows a start 90 seconds.
	maxHold = time.Minute

	// maxJoiningHold is how long they wait for the first response of a fleet's database.
	maxJoiningHold = 3 * time.Second
)

// sync waits up to SyncTimeout for this member to replicate the cluster's state. If the application has set no limit,
// and the member is still replaying its log by then, sync returns a function that waits for the rest.
func (c *Config) sync(ctx context.Context, members cluster.Membership) (hold func(context.Context)) {
	timeout := cmp.Or(c.SyncTimeout, defaultTimeout)
	if timeout < 0 {
		return nil
	}

	limit, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %v", timeout))
	defer cancel()
	err := members.Sync(limit)
	if err == nil || ctx.Err() != nil {
		return nil
	}

	if c.SyncTimeout == 0 && limit.Err() != nil && replica.Advancing() {
		return func(ctx context.Context) { c.awaitReplay(ctx, members) }
	}
	c.warnOfLocalState(err)
	return nil
}

// awaitReplay returns once this member has replicated the cluster's state, its replay has stalled, or ctx is done.
func (c *Config) awaitReplay(ctx context.Context, members cluster.Membership) {
	c.Upgrade.Logger.Info("clients keep waiting, because this member is still replaying its log")

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for replica.Advancing() && wait.For(ctx, time.Second) == nil {
		}
		cancel(errors.New("the replay has stalled"))
	}()

	if err := members.Sync(ctx); err != nil {
		c.warnOfLocalState(err)
	}
}

func (c *Config) warnOfLocalState(cause error) {
	c.Upgrade.Logger.Warn("serving with local state, which may be behind the other members", "because", cause)
}

// holdWhileOutdated makes the clients of a fleet member wait, if nothing else keeps an old image from serving them.
func (r *running) holdWhileOutdated() {
	knownUsable := r.caughtUp || r.c.Started.UpgradedFrom != ""
	refusesRequests := r.refusesOutdated.Load() || r.c.control().ServesHTTP()
	if !knownUsable && !refusesRequests {
		r.hold = r.awaitUsableBinary
	}
}

// awaitUsableBinary returns once this fleet member is not known to be outdated, or ctx is done. An outdated one
// installs the fleet's target meanwhile, and the next binary gets its clients.
func (r *running) awaitUsableBinary(ctx context.Context) {
	joinedBy := time.Now().Add(maxJoiningHold)
	for {
		whyNot := r.o.Snapshot().NotServing
		mayBeJoining := whyNot != "" && time.Now().Before(joinedBy)
		if whyNot != reasons.Outdated && !mayBeJoining {
			return
		}
		if wait.For(ctx, holdPoll) != nil {
			return
		}
	}
}

// acceptAfterHold starts accepting clients, in the background if they have to wait first. The engine runs meanwhile, so
// other members and the operator see this one.
func (r *running) acceptAfterHold(ctx context.Context, accept func()) {
	if r.hold == nil {
		accept()
		return
	}

	go func() {
		limit, cancel := context.WithDeadline(ctx, replica.StartBegan().Add(maxHold))
		defer cancel()
		r.hold(limit)
		if ctx.Err() == nil {
			accept()
		}
	}()
}
