// Package progress detects stalled members, which respond but have stopped applying the log.
//
// Such a member passes the cluster's health checks, and its last report stays in the record. The coordinator therefore
// queries it before each step that relies on it; see decide.View.Witnesses. Each member also checks itself during a
// run. A stalled replica no longer reports changes of the record, so a stalled member polls instead, and can still take
// its turn.
package progress

import (
	"context"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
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
	interval, intervalShare = 2 * time.Second, 100 * time.Millisecond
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
	c Config

	mu      sync.Mutex
	checked time.Time
	stalled bool
}

// New returns a Checker that has not checked yet.
func New(c Config) *Checker { return &Checker{c: c} }

// Stalled reports whether the last Check found that this member has stopped applying the replicated log.
func (p *Checker) Stalled() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stalled
}

// Check tests whether this member can catch up with the log in time, and stores the result for Stalled. It returns an
// error if the record cannot be read, since the fault may then lie elsewhere.
func (p *Checker) Check(ctx context.Context) error {
	syncing, cancel := wait.Within(ctx, limits.SyncTimeout)
	defer cancel()
	behind := p.c.Cluster.Sync(syncing)
	reading, cancel := wait.Within(ctx, limits.SyncTimeout/2)
	defer cancel()
	_, err := p.c.Record.Revision(reading)
	if behind != nil && err == nil && syncing.Err() != nil {
		behind = p.c.Cluster.Sync(reading) // an election may have ended just now
	} else if behind != nil && err == nil {
		err = behind
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.checked = time.Now()
	if err != nil || ctx.Err() != nil || p.stalled == (behind != nil) {
		return err
	}
	p.stalled = behind != nil
	if p.stalled {
		p.c.Log.Warn("this member has stopped applying the log", "error", behind)
	}
	p.c.Record.Wake()
	return nil
}

// Observe periodically checks, during a run, whether this follower has stopped applying the log. Only the control loop
// calls it.
func (p *Checker) Observe(ctx context.Context, v *decide.View) {
	own := v.Run.Turn(v.Self)
	// A new binary shows its progress in its trial, and clients must not wait for this check.
	busy := own != nil && (own.State == tracking.Restarting || v.Local.OnTrial) || v.Local.Drained
	// A stalled member keeps polling until a pending rollback has begun, since it may get no nudge for that.
	active := decide.UnderWay(&v.Run) || v.Run.GoesBack()
	p.mu.Lock()
	if !active || v.Fleet || v.Standalone() || v.Leads() {
		p.stalled = false
		p.checked = time.Time{}
	} else if p.checked.IsZero() {
		p.checked = time.Now()
	}
	due := !p.checked.IsZero() && time.Since(p.checked) >= max(interval, time.Duration(len(v.Members))*intervalShare)
	p.mu.Unlock()
	if due && !busy {
		_ = p.Check(ctx) // the loop notices an outage of the record itself
	}
}

// Confirm sends q to witnesses, the members on which the next step relies. It lists in v.Local.Unconfirmed those that
// do not respond, have stalled, or have an outdated report, and marks those as down that are shutting down. For an
// older library version, it checks only that the report is current.
func (p *Checker) Confirm(ctx context.Context, v *decide.View, witnesses []cluster.Member, q peer.Question) {
	v.Local.Unconfirmed = map[string]string{}
	v.Local.Restart.Replies = map[string]tracking.Report{}
	for _, r := range p.ask(ctx, witnesses, q) {
		id := string(r.Member.ID)
		if r.Err == nil {
			v.Local.Restart.Replies[id] = tracking.Report{Boot: r.Boot, Standing: r.Standing}
		}

		switch report := v.Reports[id]; {
		case r.Stopping():
			*v = v.WithDown(id)
			v.Local.Unconfirmed[id] = "is shutting down"
		case r.Err != nil:
			p.c.Log.Debug("a member has not confirmed its progress", "member", id, "error", r.Err)
			v.Local.Unconfirmed[id] = "does not confirm that it applies the log"
		case r.Standing.Stalled:
			v.Local.Unconfirmed[id] = decide.HasStalled
		case v.Run.Status != tracking.Working: // in a rolling restart, members do not keep their reports current
		case r.Boot != report.Boot, !r.Unknown && r.Standing != decide.StandingIn(report):
			v.Local.Unconfirmed[id] = "has yet to update its report"
		}
	}
}

// CountStopping marks those of members as down in v that are shutting down. Unlike Confirm, it accepts a member that has
// stalled or does not respond, because a rollback may be the fix.
func (p *Checker) CountStopping(ctx context.Context, v *decide.View, members []cluster.Member) {
	ctx, cancel := wait.Within(ctx, time.Second)
	defer cancel()

	for _, r := range p.c.Peers.Question(ctx, members, peer.Question{}) {
		if r.Stopping() {
			*v = v.WithDown(string(r.Member.ID))
		}
	}
}

// CountStalled queries the members in unhealthy, and marks those as healthy in v that have only stopped applying the
// log. They can take part in a rollback, which may fix them.
func (p *Checker) CountStalled(ctx context.Context, v *decide.View, unhealthy []string) {
	var members []cluster.Member
	for _, id := range unhealthy {
		m, _ := v.MemberOf(id)
		members = append(members, m)
	}
	for _, r := range p.ask(ctx, members, peer.Question{}) {
		for i, m := range v.Members {
			v.Members[i].Healthy = m.Healthy || m.ID == r.Member.ID && r.Standing.Stalled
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
