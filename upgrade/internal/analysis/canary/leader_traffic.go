package canary

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
)

const (
	leaderInterval = 5 * time.Second

	// maxLeaderBaseline leaves space for the rest of a peer.Reply, of which members read 64 KiB.
	maxLeaderBaseline = 48 << 10

	// justLed is how long a change of leader is given as the reason for a short baseline. It outlasts the trial of the
	// next leader.
	justLed = limits.MaxTrial + time.Minute
)

// primary reports whether this member leads a cluster that is not a fleet. Its traffic may then differ from a
// follower's, as with writes that only a raft leader accepts, and so is no baseline for a follower.
func (a *Analyzer) primary() bool { return a.facts.Leads && a.c.Cluster != nil }

// setLeads records whether this member is the leader. When a cluster's leader becomes a follower, its client traffic is
// discarded from the baseline. The caller holds a.mu.
func (a *Analyzer) setLeads(leads bool) {
	stepsDown := a.primary() && !leads
	if stepsDown {
		// The meter must count by the same routes as the history, so it forgets them too.
		removed := map[string]string{}
		for name := range a.history.Baseline().Routes {
			removed[name] = traffic.Other
		}
		a.c.Meter.Merge(removed)
		a.history.ForgetClients()
		a.led = time.Now()
	}
	a.facts.Leads = leads
}

// LeaderTraffic returns this member's baseline and recent traffic, with which the next leader is compared. baseline is
// nil if there is no traffic.
func (a *Analyzer) LeaderTraffic() (baseline json.RawMessage, before tracking.Traffic) {
	a.mu.Lock()
	defer a.mu.Unlock()

	base := a.baselineForRun()
	if !base.HasTraffic() {
		return nil, tracking.Traffic{}
	}
	return base.Encode(maxLeaderBaseline), a.recentTraffic()
}

// Excuse suspends the comparison for d, because the leader warms up and cannot serve forwarded requests.
func (a *Analyzer) Excuse(d time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.excused = time.Now().Add(d)
}

// Outage returns [rule.Judge.Outage] for the running binary, or Fine if that is not being judged.
func (a *Analyzer) Outage() rule.Verdict {
	a.mu.Lock()
	defer a.mu.Unlock()
	if c := a.activeComparison(); c != nil {
		return c.judge.Outage()
	}
	return rule.Fine
}

// pollLeadership checks whether this member is the leader, periodically while it has traffic, until ctx is done. An
// idle control loop would not notice a change.
func (a *Analyzer) pollLeadership(ctx context.Context) {
	for wait.For(ctx, leaderInterval) == nil {
		select {
		case <-a.hadRequests:
		case <-ctx.Done():
			return
		}

		leads, err := a.leadsOthers(ctx)
		if err != nil {
			continue
		}

		a.mu.Lock()
		elected := leads && !a.facts.Leads
		a.setLeads(leads)
		a.mu.Unlock()

		if elected { // the loop follows the other members' results only once it knows that it leads
			a.c.Wake()
		}
	}
}

// leadsOthers asks the cluster whether this member is the leader, and not the only member.
func (a *Analyzer) leadsOthers(ctx context.Context) (bool, error) {
	ctx, cancel := wait.Within(ctx, leaderInterval)
	defer cancel()

	members, err := a.c.Cluster.Members(ctx)
	if err != nil {
		return false, err
	}

	isSelfAndLeader := func(m cluster.Member) bool { return string(m.ID) == a.c.Self && m.Leader }
	return len(members) > 1 && slices.ContainsFunc(members, isSelfAndLeader), nil
}
