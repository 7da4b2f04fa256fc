// Package progress detects stalled members, which respond but have stopped applying the log.
//
// Such a member passes the cluster's health checks, and its last report stays in the record. The coordinator therefore
// queries it before each step that relies on it; see decide.Rules.Witnesses. Each member also checks itself during a
// run. A stalled replica no longer reports changes of the record, so a stalled member polls instead, and can still take
// its turn.
package progress

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const (
	// askTimeout is shorter than the time for which a drained member waits for permission to restart.
	askTimeout = 4 * time.Second

	// A member checks itself at this interval, and less often in a large cluster.
	minInterval       = 2 * time.Second
	intervalPerMember = 100 * time.Millisecond
)

// A Config has the parts that a Checker uses.
type Config struct {
	Cluster cluster.Membership
	Record  *record.Record
	Peers   *peer.Others
	Log     interface {
		Debug(msg string, args ...any)
		Warn(msg string, args ...any)
	}
}

// A Checker checks that this member and others keep applying the log. It is safe for concurrent use.
type Checker struct {
	c       Config
	asked   chan struct{} // wakes Run
	lasting atomic.Bool   // the result of StaysBehind

	mu      sync.Mutex
	checked time.Time
	stalled bool
}

// New returns a Checker that has not checked yet.
func New(c Config) *Checker { return &Checker{c: c, asked: make(chan struct{}, 1)} }

// Stalled reports whether the last Check found that this member has stopped applying the replicated log.
func (p *Checker) Stalled() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stalled
}

// Check tests whether this member can catch up with the log in time, and stores the result for Stalled. If it returns
// an error, the check was inconclusive, and the stored result is unchanged.
func (p *Checker) Check(ctx context.Context) error {
	stall, err := p.detectStall(ctx)

	p.mu.Lock()
	defer p.mu.Unlock()
	p.checked = time.Now()
	if err != nil || ctx.Err() != nil {
		return err // the check has shown nothing
	}

	stalled := stall != nil
	if stalled == p.stalled {
		return nil
	}
	p.stalled = stalled
	if stalled {
		p.c.Log.Warn("this member has stopped applying the log", "error", stall)
	}
	p.c.Record.Wake()
	return nil
}

// detectStall has this member catch up with the log. Only a timeout of that, while the record is readable, is a sign of
// a stall, and is returned as stall. After any other failure the fault may lie elsewhere, and inconclusive is set.
func (p *Checker) detectStall(ctx context.Context) (stall, inconclusive error) {
	syncCtx, cancelSync := wait.Within(ctx, limits.SyncTimeout)
	defer cancelSync()
	syncErr := p.c.Cluster.Sync(syncCtx)

	readCtx, cancelRead := wait.Within(ctx, limits.SyncTimeout/2)
	defer cancelRead()
	if _, err := p.c.Record.Revision(readCtx); err != nil {
		return nil, err
	}

	if syncErr == nil {
		return nil, nil
	}
	if timedOut := syncCtx.Err() != nil; timedOut {
		return p.c.Cluster.Sync(readCtx), nil // try once more, since an election may have ended just now
	}
	return nil, syncErr
}

// Observe periodically checks, during a run, whether this follower has stopped applying the log. Only the control loop
// calls it.
func (p *Checker) Observe(ctx context.Context, v *decide.View) {
	// A queued rollback counts as part of the run: a stalled member may not be notified when that rollback begins, so
	// it has to keep polling.
	inRun := decide.UnderWay(&v.Run) || v.Run.GoesBack()
	if !inRun || !isFollower(v) {
		p.reset()
		return
	}

	interval := max(minInterval, time.Duration(len(v.Members))*intervalPerMember)
	if !p.isDue(interval) {
		return
	}

	turn := v.Run.Turn(v.Self)
	beingUpgraded := turn != nil && (turn.State == tracking.Restarting || v.Local.OnTrial)
	if beingUpgraded || v.Local.Drained {
		// A member that is being upgraded shows its progress in its trial instead.
		// A drained member admits no requests, so this check would keep its clients waiting.
		return
	}

	_ = p.Check(ctx) // the loop notices an outage of the record itself
}

// isFollower reports whether this member applies the log of another one, which leads.
func isFollower(v *decide.View) bool { return !v.Fleet && !v.Standalone() && !v.Leads() }

// reset forgets the last check and its result.
func (p *Checker) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stalled = false
	p.checked = time.Time{}
}

// isDue reports whether interval has passed since the last check. If there was none, the interval begins now.
func (p *Checker) isDue(interval time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.checked.IsZero() {
		p.checked = time.Now()
	}
	return time.Since(p.checked) >= interval
}

// Confirm sends q to witnesses, the members on which the next step relies. It lists in v.Local.Unconfirmed those whose
// replies do not confirm their progress, each with the reason. Those that are shutting down are marked down in v.
func (p *Checker) Confirm(ctx context.Context, v *decide.View, witnesses []cluster.Member, q peer.Question) {
	v.Local.Unconfirmed = map[string]string{}
	v.Local.Replies = map[string]runstate.Report{}

	for _, reply := range p.ask(ctx, witnesses, q) {
		id := string(reply.Member.ID)
		if reply.Err == nil {
			v.Local.Replies[id] = reply.Report()
			v.Local.FailedLeaders = append(v.Local.FailedLeaders, reply.Failed...)
		}

		// In a rolling restart, members do not keep their reports current.
		needsCurrentReport := v.Run.Status == tracking.Working

		switch {
		case reply.Stopping():
			*v = v.WithDown(id)
			v.Local.Unconfirmed[id] = "is shutting down"
		case reply.Err != nil:
			p.c.Log.Debug("a member has not confirmed its progress", "member", id, "error", reply.Err)
			v.Local.Unconfirmed[id] = "does not confirm that it applies the log"
		case reply.Standing.Stalled:
			v.Local.Unconfirmed[id] = decide.HasStalled
		case needsCurrentReport && isOutdated(v.Reports[id], &reply):
			v.Local.Unconfirmed[id] = "has yet to update its report"
		}
	}
}

// isOutdated reports whether a member's report in the record differs from its reply.
func isOutdated(report runstate.Report, reply *peer.Reply) bool {
	return reply.Boot != report.Boot || reply.Standing != decide.StandingIn(report)
}

// CountStopping marks those of members as down in v that are shutting down. Unlike Confirm, it accepts a member that
// has stalled or does not respond, because a rollback may be the fix.
func (p *Checker) CountStopping(ctx context.Context, v *decide.View, members []cluster.Member) {
	ctx, cancel := wait.Within(ctx, time.Second)
	defer cancel()

	for _, reply := range p.c.Peers.Question(ctx, members, peer.Question{}) {
		if reply.Stopping() {
			*v = v.WithDown(string(reply.Member.ID))
		}
	}
}

// CountStalled queries the members in unhealthy, and marks those as healthy in v that have only stopped applying the
// log. They can take part in a rollback, which may fix them.
func (p *Checker) CountStalled(ctx context.Context, v *decide.View, unhealthy []string) {
	var members []cluster.Member
	for _, id := range unhealthy {
		member, _ := v.MemberOf(id)
		members = append(members, member)
	}

	for _, reply := range p.ask(ctx, members, peer.Question{}) {
		if !reply.Standing.Stalled {
			continue
		}
		for i := range v.Members {
			if v.Members[i].ID == reply.Member.ID {
				v.Members[i].Healthy = true
			}
		}
	}
}

// ask sends q to members, and asks each to check that it can catch up with the log.
func (p *Checker) ask(ctx context.Context, members []cluster.Member, q peer.Question) []peer.Reply {
	ctx, cancel := wait.Within(ctx, askTimeout)
	defer cancel()

	q.Progress = true
	return p.c.Peers.Question(ctx, members, q)
}
