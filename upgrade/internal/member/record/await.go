package record

import (
	"context"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Subscribe records the store's current position, from which Await waits for changes, unless one is already known. Call
// it before Read, so that no change in between is missed.
func (c *Reader) Subscribe(ctx context.Context) error {
	c.record.c.Life.Expect(0) // also after a step that has failed
	if c.position != "" {
		return nil
	}
	_, now, err := c.record.c.Store.Wait(ctx, "")
	if err != nil {
		return err
	}
	c.position = now
	c.allStale = true
	return nil
}

// Cold reports whether the Reader has not begun to use the record: it has never read a run, and is not watching for
// changes. A newly upgraded process uses this to give the application time to start first.
func (c *Reader) Cold() bool { return c.position == "" && c.run.Format == 0 }

// SetPolling sets the intervals with which Await reduces reads in a large cluster. If idleFor is positive, Await stops
// watching the record, polls the run at that interval, and checks every pollInterval whether this member has become the
// leader. debounce is the pause after a change that concerns only other members.
func (c *Reader) SetPolling(idleFor, pollInterval, debounce time.Duration) {
	c.idleFor = idleFor
	c.pollInterval = pollInterval
	c.debounce = debounce
}

// Await waits until a change of the record concerns this member, Wake is called, or timeout has passed. A timeout of 0
// means none. With a negative timeout, Await returns at once.
func (c *Reader) Await(ctx context.Context, timeout time.Duration) {
	// The control loop does not count as stalled while it waits here.
	c.record.c.Life.Idle()
	defer c.record.c.Life.Expect(0) // afterwards, the loop has a deadline again

	if timeout < 0 {
		// The caller has just taken a step, which may have written the run or this member's report.
		c.InvalidateOwn()
		return
	}
	if c.idleFor > 0 { // poll instead of watching the record
		c.idle(ctx)
		return
	}

	// In a wave, a follower pauses first, so that it does not read every single write of the other members.
	if turns := len(c.run.Turns); turns > 1 && !c.leads {
		wait.For(ctx, time.Duration(turns)*readShare)
	}

	c.awaitRelevantChange(ctx, timeout)
}

// awaitRelevantChange watches the record until a change concerns this member, Wake is called, or timeout has passed.
// A timeout of 0 means none.
func (c *Reader) awaitRelevantChange(ctx context.Context, timeout time.Duration) {
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	if timeout > 0 {
		var stop context.CancelFunc
		waiting, stop = context.WithTimeout(waiting, timeout)
		defer stop()
	}

	for {
		woken := c.awaitAnyChange(waiting, cancel)
		if woken || waiting.Err() != nil {
			return
		}
		if c.hasRelevantChange() {
			return
		}

		// Only the reports of other members have changed. Pause, so that the next wait collects many such changes.
		if completed := c.awaitDebounce(waiting); !completed {
			return // Wake was called, or the time is up
		}
	}
}

// awaitAnyChange waits until the record changes, Wake is called or ctx is done, and marks what has changed as stale. It
// reports whether Wake was called. cancel must cancel ctx, and is called on Wake to interrupt the store.
func (c *Reader) awaitAnyChange(ctx context.Context, cancel context.CancelFunc) (woken bool) {
	type change struct {
		keys     []string
		position tracking.Revision
		err      error
	}
	changes := make(chan change, 1)
	go func() {
		keys, position, err := c.record.c.Store.Wait(ctx, c.position)
		changes <- change{keys, position, err}
	}()

	var got change
	select {
	case got = <-changes:
	case <-c.record.wakeup:
		woken = true
		c.InvalidateRun()
		// Interrupt the store, but keep any change that it has found.
		cancel()
		got = <-changes
	}

	if got.err == nil {
		c.position = got.position
		c.markStale(got.keys)
	} else if ctx.Err() == nil {
		// Neither Wake nor the caller has ended the wait, since both end ctx. So the store has failed, and changes may
		// have been missed.
		c.Invalidate()
	}
	return woken
}

// hasRelevantChange reports whether the record has changed, since the last read, in a way that should wake this member.
// The reports of other members matter only to the leader.
func (c *Reader) hasRelevantChange() bool {
	if c.allStale || c.leads {
		return true
	}
	own := runstate.MemberKey(c.record.c.Self)
	for k := range c.stale {
		if !strings.HasPrefix(k, runstate.KeyMember) || k == own {
			return true
		}
	}
	return false
}

// awaitDebounce pauses after a change that does not concern this member, so that a thousand
// reports at once do not wake it a thousand times. It returns false if it was interrupted.
func (c *Reader) awaitDebounce(ctx context.Context) bool {
	if c.debounce == 0 {
		return true
	}
	select {
	case <-time.After(c.debounce):
		return true
	case <-c.record.wakeup:
		c.InvalidateRun()
	case <-ctx.Done():
	}
	return false
}

// idle waits without watching the record, which saves reads in a large cluster. It returns on Wake, when this member
// becomes the leader, or when a poll finds that the run has ended or involves this member.
func (c *Reader) idle(ctx context.Context) {
	defer c.Invalidate() // cheaper than processing all the missed changes
	pollRun := time.Tick(c.idleFor)
	pollLeader := time.Tick(c.pollInterval) // nil if there is no interval
	for {
		select {
		case <-pollRun:
			if !c.staysIdle(ctx) {
				return
			}
		case <-c.record.wakeup:
			return
		case <-pollLeader:
			members, err := c.record.c.Cluster.Members(ctx)
			if err == nil && (&decide.View{Self: c.record.c.Self, Members: members}).Leads() {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// staysIdle reads a summary of the run, and reports whether the same run is still in progress and does not mention this
// member. If so, the member has nothing to do, and need not read the whole record.
func (c *Reader) staysIdle(ctx context.Context) bool {
	data, _, err := c.record.c.Store.Load(ctx, runstate.KeyRun)
	if err != nil {
		return false
	}
	g, err := runstate.DecodeGist(data)
	return err == nil && g.ID == c.run.ID && g.Status == tracking.Working && !g.Names(c.record.c.Self)
}
