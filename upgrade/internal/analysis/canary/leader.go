package canary

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
)

const (
	leaderInterval = 5 * time.Second

	// justLed is for how long a change of leader is given as the reason for a short baseline. It outlasts the
	// trial of the next leader.
	justLed = rule.MaxTrial + time.Minute
)

// primary reports whether clients may get another service from this member than from the others, such as writes that
// only a raft leader accepts. Such traffic is no baseline for a follower.
func (a *Analyzer) primary() bool { return a.facts.Leads && a.c.Cluster != nil }

// setLeads discards the history of a primary that becomes a follower.
func (a *Analyzer) setLeads(leads bool) {
	if a.primary() && !leads {
		gone := map[string]string{}
		for name := range a.history.Baseline().Routes {
			gone[name] = traffic.Other
		}
		a.c.Meter.Merge(gone)
		a.history.ForgetClients()
		a.led = time.Now()
	}
	a.facts.Leads = leads
}

// LeaderTraffic returns the baseline of this member for its successor as the leader; nil if it has no traffic.
func (a *Analyzer) LeaderTraffic() (baseline json.RawMessage, before tracking.Traffic) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if base := a.history.Baseline(); base.HasTraffic() {
		baseline, _ = json.Marshal(base) // without it, the successor is not judged
		before = a.recent.Summary(pointsBefore, false)
	}
	return baseline, before
}

// pollLeadership asks who leads while there is traffic, because an idle loop does not notice a change.
func (a *Analyzer) pollLeadership(ctx context.Context) {
	for wait.For(ctx, leaderInterval) == nil {
		select {
		case <-a.hadRequests:
		case <-ctx.Done():
			return
		}
		asking, cancel := wait.Within(ctx, leaderInterval)
		members, err := a.c.Cluster.Members(asking)
		if cancel(); err != nil {
			continue
		}
		leads := slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Leader && string(m.ID) == a.c.Self })
		leads = leads && len(members) > 1
		a.mu.Lock()
		elected := leads && !a.facts.Leads
		a.setLeads(leads)
		a.mu.Unlock()
		if elected { // only a loop that knows that it leads follows the results of the others
			a.c.Wake()
		}
	}
}
